// Runs a producer and a changing group against three failing brokers, until the group has committed everything.
// Redeliveries depend on timing, so the transcript records only the order of first deliveries.
import { setTimeout as sleep } from 'node:timers/promises'
import type { TestCluster } from '@millrace/testing'
import type { Consumer, Kafka, KafkaMessage, Producer } from 'kafkajs'
import type { Choices } from './choices.ts'
import { createKafka, GROUP_TIMES, type Library } from './libraries.ts'
import { Transcript } from './transcript.ts'

const PARTITIONS = 3
const STEPS = ['join', 'kill', 'cut', 'restart', 'throw', 'leave'] as const

export class FaultRun {
  /**
   * The sends that failed, and the consumer crashes that were not followed by a restart. Both happen with KafkaJS, so
   * the run records them and recovers as an application would.
   */
  readonly failures: string[] = []
  private readonly cluster: TestCluster
  private readonly topic: string
  private readonly choices: Choices
  private readonly transcript: Transcript
  private readonly kafka: Kafka
  private readonly producer: Producer
  private readonly members = new Set<Consumer>()
  private readonly undelivered = new Set<string>()
  private readonly usesBatches: boolean
  private sent = 0
  private throwsNext = false

  constructor(library: Library, cluster: TestCluster, topic: string, choices: Choices) {
    this.cluster = cluster
    this.topic = topic
    this.choices = choices
    this.usesBatches = choices.oneIn(2)
    this.transcript = new Transcript(library)
    // Keep the retries short, because KafkaJS exhausts them on a dead broker before it tries another.
    this.kafka = createKafka(library, cluster, { retry: { initialRetryTime: 20, maxRetryTime: 200, retries: 5 } })
    this.producer = this.kafka.producer({ retry: { retries: 1_000 } })
  }

  async run(): Promise<Transcript> {
    const { cluster, topic, choices } = this
    await cluster.client.admin.createTopic({ name: topic, partitions: PARTITIONS })
    await cluster.client.admin.groups.offsets(topic)
    try {
      await this.producer.connect()
      await this.join()
      for (const step of choices.list(5, 7, () => choices.pick(STEPS))) {
        const node = choices.between(1, 3)
        const sending = this.send(choices.list(5, 15, () => choices.below(PARTITIONS)))
        await Promise.all([sending, this.perform(step, node, sending)])
      }
      await this.transcript.waitUntil('all records are delivered and committed', async () => {
        if (this.members.size === 0) await this.join()
        return this.undelivered.size === 0 && (await this.isCommitted())
      })
    } finally {
      const clients = [this.producer, ...this.members]
      this.members.clear()
      await Promise.all(clients.map((client) => client.disconnect()))
    }
    return this.transcript
  }

  private async perform(step: (typeof STEPS)[number], node: number, sending: Promise<void>): Promise<void> {
    const { cluster } = this
    // Wait briefly, so that requests are in flight when the fault begins.
    await sleep(5)
    if (step === 'join') await this.join()
    else if (step === 'leave') await this.leave()
    else if (step === 'throw') this.throwsNext = true
    else if (step === 'cut') {
      cluster.cut('clients', node, 'broken')
      await sleep(100)
      await cluster.heal()
    } else {
      if (step === 'kill') cluster.kill(node)
      else await cluster.stop(node)
      await Promise.race([sending, sleep(1_000)])
      await cluster.start(node)
      await cluster.inSync()
    }
  }

  private async send(partitions: readonly number[]): Promise<void> {
    for (const partition of partitions) {
      const value = String(this.sent++)
      this.undelivered.add(value)
      await this.transcript.waitUntil(`record ${value} is acknowledged`, async () => {
        const result = await this.producer.send({ topic: this.topic, messages: [{ partition, value }] }).catch(String)
        const isAcknowledged = Array.isArray(result) && result.length === 1
        if (!isAcknowledged) this.failures.push(`send: ${JSON.stringify(result)}`)
        return isAcknowledged
      })
    }
  }

  private async join(): Promise<void> {
    // Use short timeouts, because a member that fails to leave holds its partitions until its session expires.
    const timeouts = { sessionTimeout: 6_000, rebalanceTimeout: 6_000 }
    // Allow a restart only if the consumer is still in `members`. KafkaJS would otherwise restart a consumer that the
    // test disconnected while it was crashing.
    const retry = { retries: 5, restartOnFailure: async (): Promise<boolean> => this.members.has(consumer) }
    const consumer: Consumer = this.kafka.consumer({ ...GROUP_TIMES, ...timeouts, retry, groupId: this.topic })
    this.members.add(consumer)
    consumer.on(consumer.events.CRASH, ({ payload: { error, restart } }) => {
      if (!restart && this.members.delete(consumer)) this.failures.push(`crash: ${String(error)}`)
    })
    await this.transcript.waitUntil('a new member has subscribed', () =>
      consumer
        .connect()
        .then(() => consumer.subscribe({ topic: this.topic, fromBeginning: true }))
        .then(
          () => true,
          () => false,
        ),
    )
    await consumer.run({
      partitionsConsumedConcurrently: 2,
      ...(this.usesBatches
        ? { eachBatch: ({ batch, heartbeat }) => this.handle(batch.partition, batch.messages, heartbeat) }
        : { eachMessage: ({ partition, message, heartbeat }) => this.handle(partition, [message], heartbeat) }),
    })
  }

  private async leave(): Promise<void> {
    const [oldest] = this.members
    if (oldest === undefined || this.members.size === 1) return
    this.members.delete(oldest)
    await oldest.disconnect()
  }

  private async handle(partition: number, messages: KafkaMessage[], heartbeat: () => Promise<void>): Promise<void> {
    for (const { value } of messages) {
      await sleep(2)
      await heartbeat()
      if (this.throwsNext) {
        this.throwsNext = false
        throw new Error('the database is down')
      }
      if (this.undelivered.delete(String(value))) this.transcript.add(`partition ${partition}`, String(value))
    }
  }

  private async isCommitted(): Promise<boolean> {
    const { admin } = this.cluster.client
    const committed = await admin.groups.offsets(this.topic)
    const ends = await admin.partitionOffsets(committed, 'latest')
    const written = Object.keys(this.transcript.channels).length
    return committed.length >= written && committed.every(({ offset }, index) => offset === ends[index])
  }
}
