import { json, type RunOptions, text } from '@millrace/client'
import { Kafka as Replacement } from '@millrace/kafkajs'
import { createTestCluster } from '@millrace/testing'
import kafkajs, { type Kafka } from 'kafkajs'
import type { Case, Peer, Run, Suite, Trial } from './case.ts'
import { KCAT_COPYING, kcatConsuming, kcatProducing, LONE_SEND, READS } from './peers.ts'
import { finished, type Site, write } from './site.ts'

const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
type Codec = (typeof CODECS)[number]

/** Runs a consumer until it has handled `n` records, and closes it. Returns how many it has handled. */
async function handle(
  n: number,
  consumer: { close(): Promise<void> },
  run: (saw: (count?: number) => void) => Promise<void>,
): Promise<number> {
  let seen = 0
  const all = Promise.withResolvers<void>()
  const running = run((count = 1) => void ((seen += count) >= n && all.resolve()))
  await Promise.race([all.promise, running])
  await consumer.close()
  await running
  return seen
}

function inGroup(site: Site, topic: string) {
  return { group: site.name(), topics: [topic], from: 'earliest', key: text, value: json() } as const
}

function codecCases(compression: Codec): Case[] {
  const produce: Run = async ({ site, n, timed }) => {
    const [topic, records] = [await site.topic(), site.records(n)]
    await timed(() => write(site.client, topic, records, { compression }))
    return site.end(topic)
  }
  const input = ({ site, n }: Trial): Promise<string> =>
    site.shared(`${compression} ${n}`, async () => {
      const name = site.name()
      await site.client.admin.createTopic({ name, partitions: 3 })
      await write(site.client, name, site.records(n), { compression })
      return name
    })
  const consume: Run = async (trial) => {
    const topic = await input(trial)
    return trial.timed(() => trial.site.count(topic), READS)
  }
  return [
    { name: `produce, ${compression}`, via: 'library', items: 6_000, run: produce, peer: kcatProducing(compression) },
    { name: `consume, ${compression}`, via: 'library', items: 20_000, run: consume, peer: kcatConsuming(input) },
  ]
}

function grouped(options: RunOptions): Run {
  return async ({ site, n, timed }) => {
    const consumer = site.client.consumer(inGroup(site, await site.input(n)))
    return timed(() => handle(n, consumer, (saw) => consumer.run(options, async () => saw())))
  }
}

type KafkaClass = new (options: { brokers: string[]; logLevel: number }) => unknown
const connect = (Class: KafkaClass, site: Site): Kafka => new Class({ brokers: [site.bootstrap], logLevel: 0 }) as Kafka
const byKafkaJs = (run: (Class: KafkaClass) => Run): Peer => ({ name: 'KafkaJS', run: run(kafkajs.Kafka) })

function send(Class: KafkaClass): Run {
  return async ({ site, n, timed }) => {
    const [topic, records, producer] = [await site.topic(), site.records(n), connect(Class, site).producer()]
    await producer.connect()
    await timed(async () => {
      for (let at = 0; at < n; at += 500) await producer.send({ topic, messages: records.slice(at, at + 500) })
    })
    await producer.disconnect()
    return site.end(topic)
  }
}

function eachMessage(Class: KafkaClass): Run {
  return async ({ site, n, timed }) => {
    const consumer = connect(Class, site).consumer({ groupId: site.name(), maxWaitTimeInMs: 50 })
    await consumer.connect()
    await consumer.subscribe({ topic: await site.input(n), fromBeginning: true })
    const closed = Promise.withResolvers<void>()
    const close = (): Promise<void> => consumer.disconnect().then(closed.resolve)
    return timed(() =>
      handle(n, { close }, async (saw) => {
        await consumer.run({ eachMessage: async ({ message }) => saw(JSON.parse(String(message.value)) && 1) })
        await closed.promise
      }),
    )
  }
}

const transactions: Run = async ({ site, n, timed }) => {
  const topic = await site.topic()
  await using producer = site.client.producer({ transactionalId: site.name() })
  await timed(async () => {
    for (const record of site.records(n)) await producer.transaction((open) => open.send({ topic, ...record }))
  })
  return site.count(topic)
}

const exactlyOnce: Run = async ({ site, n, timed }) => {
  const [consumer, topic] = [site.client.consumer(inGroup(site, await site.input(n))), await site.topic()]
  await using producer = site.client.producer({ transactionalId: site.name(), key: text, value: json() })
  await timed(() =>
    handle(n, consumer, (saw) =>
      consumer.runInTransactions(producer, async (records, transaction) => {
        await transaction.sendAll(records.map(({ key, value }) => ({ topic, key, value })))
        saw(records.length)
      }),
    ),
  )
  return site.count(topic)
}

const commits: Run = async ({ site, n, timed }) => {
  const options = inGroup(site, await site.input(n))
  await using consumer = site.client.consumer(options)
  return await timed(async () => {
    let seen = 0
    for await (const { topic, partition, offset } of consumer) {
      await consumer.commit([{ topic, partition, offset: offset + 1 }])
      if (++seen === n) return await site.committed(options.group)
    }
    return seen
  })
}

const queue: Run = async ({ site, n, timed }) => {
  const jobs = site.client.queue(inGroup(site, await site.input(n)))
  return timed(() => handle(n, jobs, (saw) => jobs.run({ concurrency: 50 }, async () => saw())))
}

const delayed: Run = async ({ site, n, timed }) => {
  const topic = await site.topic()
  const records = site.records(n).map((record, at) => ({ ...record, deliverAfter: 1 + ((at * 7_919) % 200) }))
  await timed(async () => {
    await write(site.client, topic, records)
    await finished('the delivery', async () => (await site.end(topic)) >= n)
  })
  await finished('the commit', async () => (await site.count(topic)) >= n)
  return site.count(topic)
}

const deadLetters: Run = async ({ site, n, timed }) => {
  const [origin, deadLetter] = [await site.topic(site.records(n)), await site.topic()]
  const consumer = site.client.consumer(inGroup(site, origin))
  return timed(async () => {
    await handle(n, consumer, (saw) =>
      consumer.run({ retry: { attempts: 1 }, deadLetter, concurrency: 50, orderBy: 'key' }, ({ key }) => {
        saw()
        throw new Error(`the customer "${key}" is unknown`)
      }),
    )
    return (await site.client.deadLetters.sendBack(deadLetter, { origin })).sent
  })
}

const testCluster: Run = ({ site, n, timed }) => {
  const records = site.records(n)
  return timed(async () => {
    await using cluster = await createTestCluster({ topics: { orders: { records } }, timeoutMs: 120_000 })
    return (await cluster.records('orders')).length
  })
}

export const CLIENT: Suite = {
  cases: [
    ...CODECS.flatMap(codecCases),
    { name: 'group, run', via: 'library', items: 5_000, run: grouped({}), peer: byKafkaJs(eachMessage) },
    {
      name: 'group, run by key',
      via: 'library',
      items: 5_000,
      run: grouped({ concurrency: 50, orderBy: 'key' }),
      peer: byKafkaJs(eachMessage),
    },
    { name: 'group, commit of each record', via: 'library', items: 100, run: commits, peer: LONE_SEND },
    { name: 'transaction of one record', via: 'library', items: 50, run: transactions, peer: LONE_SEND },
    { name: 'transactions, exactly-once copy', via: 'library', items: 3_000, run: exactlyOnce, peer: KCAT_COPYING },
    { name: 'queue', via: 'library', items: 2_000, run: queue, peer: byKafkaJs(eachMessage) },
    { name: 'delayed delivery', via: 'library', items: 3_000, run: delayed, peer: KCAT_COPYING },
    { name: 'dead letters, write and send back', via: 'library', items: 500, run: deadLetters, peer: LONE_SEND },
    { name: 'KafkaJS replacement, send', via: 'library', items: 4_000, run: send(Replacement), peer: byKafkaJs(send) },
    {
      name: 'KafkaJS replacement, eachMessage',
      via: 'library',
      items: 5_000,
      run: eachMessage(Replacement),
      peer: byKafkaJs(eachMessage),
    },
    { name: 'test cluster, write and read', via: 'library', items: 15_000, run: testCluster, peer: KCAT_COPYING },
  ],
}
