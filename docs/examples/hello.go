// Publishes a message with a confirm, fetches it, and prints "hello".

package main

import (
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	connection, err := amqp.Dial("amqp://localhost")
	check(err)
	defer connection.Close()
	channel, err := connection.Channel()
	check(err)
	_, err = channel.QueueDeclare("greetings", true, false, false, false, nil)
	check(err)
	check(channel.Confirm(false))
	message := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte("hello")}
	confirm, err := channel.PublishWithDeferredConfirm("", "greetings", false, false, message)
	check(err)
	if !confirm.Wait() {
		panic("not confirmed")
	}
	delivery, _, err := channel.Get("greetings", true)
	check(err)
	fmt.Println(string(delivery.Body))
}
