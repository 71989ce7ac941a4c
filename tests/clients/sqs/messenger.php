<?php
// Works the queue "symfony" with Symfony Messenger's transport, and prints the jobs that it has handled.
// Usage: messenger.php DSN
require '/usr/share/php/Symfony/Component/Messenger/autoload.php';
require '/usr/share/php/Symfony/Component/Messenger/Bridge/AmazonSqs/autoload.php';

use Symfony\Component\Messenger\Bridge\AmazonSqs\Transport\AmazonSqsTransportFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;

final class Job
{
    public function __construct(public string $text)
    {
    }
}

$transport = (new AmazonSqsTransportFactory())->createTransport($argv[1], [], new PhpSerializer());
$transport->setup();
$transport->send(new Envelope(new Job("<größe> & \r\n")));
$transport->send(new Envelope(new Job('delayed'), [new DelayStamp(1000)]));
$handled = [];
while (count($handled) < 2) {
    foreach ($transport->get() as $envelope) {
        $handled[] = $envelope->getMessage()->text;
        $transport->ack($envelope);
    }
}
sort($handled);
echo json_encode(['handled' => $handled, 'left' => $transport->getMessageCount()]);
