// A program that was written for kafkajs. It sends a message, consumes it, and returns its value.
module.exports = async function roundTrip({ Kafka, CompressionTypes, logLevel }) {
  const kafka = new Kafka({ brokers: [process.env.BROKER], logLevel: logLevel.WARN, connectionTimeout: 30_000 })
  const topic = process.env.TOPIC
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic, compression: CompressionTypes.GZIP, messages: [{ value: Buffer.from('hello') }] })
  const consumer = kafka.consumer({ groupId: topic })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  const { promise, resolve } = Promise.withResolvers()
  await consumer.run({ eachMessage: async ({ message }) => resolve(message.value.toString()) })
  const value = await promise
  await Promise.all([consumer.disconnect(), producer.disconnect()])
  return value
}
