// A member of a group that prints and commits COUNT records, with kafka-go or Sarama over TLS and SCRAM.
// Usage: counted_reader kafka-go|sarama BROKER AUTHORITY USER PASSWORD GROUP TOPIC COUNT
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	kafkascram "github.com/segmentio/kafka-go/sasl/scram"
	"github.com/xdg-go/scram"
)

type task struct {
	brokers                      []string
	trust                        *tls.Config
	user, password, group, topic string
	left                         int
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (task *task) readWithKafkaGo() {
	dialer := kafka.Dialer{TLS: task.trust, SASLMechanism: must(kafkascram.Mechanism(kafkascram.SHA512, task.user, task.password))}
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: task.brokers, Dialer: &dialer, GroupID: task.group, Topic: task.topic, MaxWait: time.Second})
	defer reader.Close()
	for ; task.left > 0; task.left-- {
		fmt.Println(string(must(reader.ReadMessage(context.Background())).Value))
	}
}

type conversation struct{ *scram.ClientConversation }

func (login *conversation) Begin(user, password, authorized string) error {
	login.ClientConversation = must(scram.SHA512.NewClient(user, password, authorized)).NewConversation()
	return nil
}

func (*task) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*task) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (task *task) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println(string(message.Value))
		session.MarkMessage(message, "")
		if task.left--; task.left == 0 {
			break
		}
	}
	return nil
}

func (task *task) readWithSarama() {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Net.TLS.Enable, config.Net.TLS.Config = true, task.trust
	sasl := &config.Net.SASL
	sasl.Enable, sasl.Mechanism, sasl.User, sasl.Password = true, sarama.SASLTypeSCRAMSHA512, task.user, task.password
	sasl.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &conversation{} }
	group := must(sarama.NewConsumerGroup(task.brokers, task.group, config))
	defer group.Close()
	for task.left > 0 {
		must(0, group.Consume(context.Background(), []string{task.topic}, task))
	}
}

func main() {
	words := os.Args[1:]
	trust := tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(must(os.ReadFile(words[2])))
	task := task{words[1:2], &trust, words[3], words[4], words[5], words[6], must(strconv.Atoi(words[7]))}
	map[string]func(){"kafka-go": task.readWithKafkaGo, "sarama": task.readWithSarama}[words[0]]()
}
