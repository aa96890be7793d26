apiVersion: v2
name: quorate
description: A clustered AMQP broker, a drop-in replacement for RabbitMQ. Confirmed messages in durable queues survive the loss of any node.
type: application
version: 0.6.0
appVersion: "0.6.0"
kubeVersion: ">=1.27.0-0"
keywords: [amqp, rabbitmq, broker, queue, messaging]
