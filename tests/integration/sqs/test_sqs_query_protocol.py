"""SQS's Query protocol on the wire. tests/clients/sqs has its real clients."""

import importlib
from urllib.parse import urlencode
from xml.etree import ElementTree

import pytest
from cluster import eventually
from servers.http_api import http_api_of, with_http_api
from servers.secure_cluster import SecureCluster
from servers.sqs_clients import REGION, attributes, bodies, counts, error_of, receive, sqs_client
from servers.sqs_cluster import SqsCluster

TEXT = "<a href=\"x\">&amp; ]]> + 100% </a>\r\n\tgröße \x85 🐈 "
BYTE_ORDER_MARK = b"\xef\xbb\xbf"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("sqs") / "cluster", 1, 1) as started:
        yield started


@pytest.fixture(scope="module")
def api(cluster):
    cluster.sqs().create_queue(QueueName="idle")
    return http_api_of(cluster)


def document(response):
    assert response.headers["Content-Type"].startswith("text/xml"), response
    root = ElementTree.fromstring(response.text)
    for element in root.iter():
        element.tag = element.tag.removeprefix("{http://queue.amazonaws.com/doc/2012-11-05/}")
    assert root.findtext(".//RequestId") == response.headers["x-amzn-RequestId"]
    return root


def result(api, action, parameters, path="/"):
    response = api.request("POST", path, urlencode({"Action": action, "Version": "2012-11-05", **parameters}))
    root = document(response)
    assert (response.status, root.tag) == (200, f"{action}Response"), response
    return root.find(f"{action}Result")


def error(response):
    root = document(response)
    assert (response.status // 100, root.tag, root.findtext("Error/Type")) == (4, "ErrorResponse", "Sender"), response
    return f"{root.findtext('Error/Code')}: {root.findtext('Error/Message')}"


def test_a_message_keeps_its_text_and_attributes_in_both_protocols(cluster, api):
    url = result(api, "CreateQueue", {"QueueName": "text"}).findtext("QueueUrl")
    sent = result(api, "SendMessage", {
        "QueueUrl": url, "MessageBody": TEXT, "MessageAttribute.2.Name": "note",
        "MessageAttribute.2.Value.DataType": "String", "MessageAttribute.2.Value.StringValue": TEXT,
        "MessageAttribute.1.Value.BinaryValue": "AAH/", "MessageAttribute.1.Value.DataType": "Binary",
        "MessageAttribute.1.Name": "bytes"})
    (as_json,) = receive(cluster.sqs(), url, VisibilityTimeout=0)
    assert (as_json["Body"], as_json["MessageAttributes"]["bytes"]["BinaryValue"]) == (TEXT, b"\x00\x01\xff")

    (message,) = result(api, "ReceiveMessage", {"WaitTimeSeconds": 20, "AttributeName.1": "ApproximateReceiveCount",
                                                "MessageAttributeName.1": "All"}, "/000000000000/text")
    assert (message.findtext("MessageId"), message.findtext("Body")) == (sent.findtext("MessageId"), TEXT)
    assert message.findtext("MessageAttribute[Name='note']/Value/StringValue") == TEXT
    assert message.findtext("MessageAttribute[Name='bytes']/Value/BinaryValue") == "AAH/"
    assert message.findtext("Attribute[Name='ApproximateReceiveCount']/Value") == "2"
    result(api, "DeleteMessage", {"QueueUrl": url, "ReceiptHandle": message.findtext("ReceiptHandle")})
    assert counts(cluster.sqs(), url) == (0, 0, 0)


def test_a_record_that_xml_cannot_carry_arrives_in_base64(cluster, api):
    result(api, "CreateQueue", {"QueueName": "binary"})
    cluster.flotilla("produce", "binary", stdin="a\x01b\n")
    (message,) = result(api, "ReceiveMessage", {"QueueUrl": "binary", "WaitTimeSeconds": 20})
    assert message.findtext("Body") == "YQFi"


def test_a_batch_keeps_the_order_of_its_numbers_and_reports_each_entry(cluster, api):
    result(api, "CreateQueue", {"QueueName": "batch"})
    entries = {f"SendMessageBatchRequestEntry.{number}.{field}": value for number in range(1, 11)
               for field, value in (("Id", f"e{number}"), ("MessageBody", number), ("DelaySeconds", -(number == 5)))}
    sent = result(api, "SendMessageBatch", {"QueueUrl": "batch", **dict(sorted(entries.items()))})
    assert len(sent.findall("SendMessageBatchResultEntry/MD5OfMessageBody")) == 9
    assert [sent.findtext(f"BatchResultErrorEntry/{field}") for field in ("Id", "Code", "SenderFault")] == [
        "e5", "InvalidParameterValue", "true"]
    assert cluster.flotilla("consume", "batch").split() == ["1", "2", "3", "4", "6", "7", "8", "9", "10"]


def test_attributes_tags_and_lists_are_flattened(cluster, api):
    url = result(api, "CreateQueue", {"QueueName": "flat", "Tag.1.Key": "team", "Tag.1.Value": "billing",
                                      "Tag.2.Key": "old", "Attribute.1.Name": "DelaySeconds",
                                      "Attribute.1.Value": 3}).findtext("QueueUrl")
    result(api, "SetQueueAttributes", {"QueueUrl": url, "Attribute.Name": "VisibilityTimeout", "Attribute.Value": 7})
    result(api, "UntagQueue", {"QueueUrl": url, "TagKey.1": "old"})
    shown = result(api, "GetQueueAttributes", {"QueueUrl": url, "AttributeName.1": "All"})
    assert {x.findtext("Name"): x.findtext("Value") for x in shown} == attributes(cluster.sqs(), url)
    assert [shown.findtext(f"Attribute[Name='{name}']/Value") for name in ("DelaySeconds", "VisibilityTimeout")] == [
        "3", "7"]
    (tag,) = result(api, "ListQueueTags", {"QueueUrl": url})
    assert (tag.tag, tag.findtext("Key"), tag.findtext("Value")) == ("Tag", "team", "billing")
    assert [(x.tag, x.text) for x in result(api, "ListQueues", {"QueueNamePrefix": "flat"})] == [("QueueUrl", url)]


def test_a_get_is_served_unless_a_web_page_could_have_caused_it(cluster, api):
    result(api, "CreateQueue", {"QueueName": "got"})
    target = "/000000000000/got?Action=SendMessage&MessageBody="
    assert "Use POST" in error(api.with_header("User-Agent", "Mozilla/5.0").request("GET", target + "image"))
    assert "POST or GET" in error(api.request("PUT", target + "put"))
    assert document(api.request("GET", target + "a+b%2B")).tag == "SendMessageResponse"
    assert cluster.flotilla("consume", "got") == "a b+\n"


def test_a_byte_order_mark_is_skipped(cluster, api):
    result(api, "CreateQueue", {"QueueName": "marked"})
    form = BYTE_ORDER_MARK + b"Action=SendMessage&QueueUrl=marked&MessageBody=form"
    assert api.request("POST", "/", form).status == 200
    api.with_header("X-Amz-Target", "AmazonSQS.SendMessage").request(
        "POST", "/", BYTE_ORDER_MARK + b'{"QueueUrl": "marked", "MessageBody": "json"}').ok()
    assert bodies(receive(cluster.sqs(), "marked", 2)) == ["form", "json"]


def test_a_form_may_have_a_target_header_and_json_may_have_the_content_type_of_a_form(cluster, api):
    result(api, "CreateQueue", {"QueueName": "mixed"})
    form = api.with_header("Content-Type", "application/x-www-form-urlencoded;charset=utf-8")
    perl = form.with_header("X-Amz-Target", "AmazonSQSv20121105.SendMessage")
    result(perl, "SendMessage", {"MessageBody": "form"}, "/000000000000/mixed")
    assert "NonExistentQueue" in error(perl.request("POST", "/", "Action=PurgeQueue&QueueUrl=absent"))
    curl = form.with_header("X-Amz-Target", "AmazonSQS.SendMessage")
    curl.request("POST", "/", b'{"QueueUrl": "mixed", "MessageBody": "&Action=json"}').ok()
    assert bodies(receive(cluster.sqs(), "mixed", 2)) == ["&Action=json", "form"]


SEND = "Action=SendMessage&QueueUrl=idle&MessageBody="
FAULTS = {
    "no queue": ("Action=PurgeQueue&QueueUrl=absent", "AWS.SimpleQueueService.NonExistentQueue"),
    "no URL": ("Action=PurgeQueue", "must contain the parameter QueueUrl"),
    "markup in an error": ("Action=%3C/Message%3E%0D%01", "The action </Message>\r? is not valid"),
    "percent sign": (SEND + "100%", "MessageBody is not percent-encoded"),
    "Latin-1": (SEND + "gr%F6%DFe", "MessageBody is not valid UTF-8"),
    "control character": (SEND + "a%00", "InvalidMessageContents"),
    "two values": (SEND + "a&MessageBody=b", "MessageBody has two values"),
    "no number": (SEND + "a&DelaySeconds=1s", "DelaySeconds must be a whole number"),
    "no name": (SEND + "a&MessageAttribute.1.Value.DataType=String", "needs a Name"),
    "no field": (SEND + "a&MessageAttribute.1=x", "must name a field"),
    "many parameters": (SEND + "a" + "".join(f"&x{i}=" for i in range(1022)), "1024 parameters"),
    "long name": (SEND + "a&" + "x" * 257, "256 bytes"),
    "deep name": (SEND + "a&" + "Value." * 5 + "x=1", "nested too deeply"),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_a_bad_request_gets_its_cause_in_xml(cluster, api, fault):
    body, cause = FAULTS[fault]
    assert cause in error(api.request("POST", "/", body))
    assert counts(cluster.sqs(), "idle") == (0, 0, 0)


def test_an_access_key_signs_forms_and_queries(tmp_path):
    with with_http_api(SecureCluster(tmp_path / "cluster")) as cluster:
        cluster.flotilla("user", "create", "ann", stdin="a long password\n")
        cluster.flotilla("acl", "add", "ann", "--operation", "all", "--topic", "*", "--group", "*")
        created, api = cluster.ask("user", "key", "create", "ann"), http_api_of(cluster)
        key = created["access_key_id"], created["secret_access_key"]
        sqs = sqs_client(api.url, *key)
        eventually("the key works", lambda: not error_of(sqs.list_queues))
        sqs.create_queue(QueueName="jobs")
        auth, awsrequest, credentials = (importlib.import_module(f"botocore.{name}")
                                         for name in ("auth", "awsrequest", "credentials"))

        def signed(method, service="sqs", **parameters):
            request = awsrequest.AWSRequest(method, f"{api.url}/000000000000/jobs", **parameters)
            auth.SigV4Auth(credentials.Credentials(*key), service, REGION).add_auth(request)
            prepared, client = request.prepare(), api
            for name, value in request.headers.items():
                client = client.with_header(name, value)
            return client, prepared.url.removeprefix(api.url), prepared.body

        send = {"MessageBody": TEXT, "Action": "SendMessage"}
        client, target, body = signed("POST", data=send)
        assert client.request("POST", target, body).status == 200
        assert "SignatureDoesNotMatch" in error(client.request("POST", target + "?DelaySeconds=1", body))
        assert "must cover" in client.with_header("X-Amz-Target", "AmazonSQS.PurgeQueue").request(
            "POST", target, body).text
        client, target, _ = signed("GET", params=send)
        assert client.request("GET", target).status == 200
        assert "SignatureDoesNotMatch" in error(client.request("GET", target.replace("SendMessage", "PurgeQueue")))
        assert "MissingAuthenticationToken" in error(api.request("GET", target))
        client, target, body = signed("POST", "sns", data={"Action": "ListTopics", "Version": "2010-03-31"})
        assert "<ListTopicsResult>" in client.request("POST", target, body).text
        assert bodies(receive(sqs, "jobs", 2)) == [TEXT, TEXT]
