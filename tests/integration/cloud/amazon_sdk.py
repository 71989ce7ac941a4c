"""Calls botocore and Amazon's MSK signer for test_amazon_sdk.py, in a virtual environment of their own.

Standard input has a JSON list of calls, and standard output gets their results. Every endpoint and credential is
passed in, so the SDK's chain of providers never runs.
"""

import json
import sys
from types import SimpleNamespace
from typing import Any

import botocore.session
from aws_msk_iam_sasl_signer import MSKAuthTokenProvider
from botocore import auth, awsrequest, credentials, utils
from freezegun import freeze_time


def fetch(options: dict[str, str]) -> Any:
    endpoint = options["endpoint"]
    if options["source"] == "instance":
        return utils.InstanceMetadataFetcher(60, base_url=endpoint, env={}).retrieve_iam_role_credentials()["token"]
    if options["source"] == "container":
        variables = {"AWS_CONTAINER_CREDENTIALS_FULL_URI": endpoint,
                     "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": options["token_file"]}
        return credentials.ContainerProvider(variables).load().token

    def create_client(name: str, config: Any) -> Any:  # That config is unsigned, so no credentials are looked up.
        return botocore.session.Session().create_client(name, "us-east-1", endpoint_url=endpoint, config=config)

    return credentials.AssumeRoleWithWebIdentityCredentialFetcher(
        create_client, utils.FileWebIdentityTokenLoader(options["token_file"]), options["role_arn"],
        {"RoleSessionName": "flotilla"}).fetch_credentials()["token"]


def sign_s3(keys: list[str], method: str, url: str, headers: dict[str, str], body_hex: str) -> Any:
    request = awsrequest.AWSRequest(method, url, headers, bytes.fromhex(body_hex))
    request.context["client_config"] = SimpleNamespace(s3={"payload_signing_enabled": True})
    with freeze_time(headers["x-amz-date"]):
        auth.S3SigV4Auth(credentials.Credentials(*keys), "s3", "us-east-1").add_auth(request)
    return request.headers["Authorization"].replace(", ", ",")


def sign_msk(keys: list[str], region: str, date: str) -> Any:
    provider = credentials.CredentialProvider()
    provider.load = lambda: credentials.Credentials(*keys)
    with freeze_time(date):
        return MSKAuthTokenProvider.generate_auth_token_from_credentials_provider(region, provider)[0]


if __name__ == "__main__":
    json.dump([globals()[name](*arguments) for name, *arguments in json.load(sys.stdin)], sys.stdout)
