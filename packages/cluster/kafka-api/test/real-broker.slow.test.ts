import { execFile, spawnSync } from 'node:child_process'
import { Kafka, logLevel } from 'kafkajs'
import { describe, expect, test } from 'vitest'
import type { BrokerConfig, BrokerListenerConfig } from '@millrace/broker'
import type { KafkaListener } from '../src/kafka-listener.ts'
import { KafkaServer } from '../src/kafka-server.ts'
import { Cluster, eventually } from '../../broker/test/cluster.ts'
import type { TestBroker } from '../../broker/test/cluster.ts'
import { freePorts } from '../../../node/testing/src/ports.ts'

const HOST = '127.0.0.1'
const hasKcat = spawnSync('kcat', ['-V']).status === 0

interface RunningListener {
  readonly port: number
  readonly listener: KafkaListener
}

/** Starts a broker with a listener on a real port. */
async function startListener(broker: TestBroker, change: Partial<BrokerConfig> = {}): Promise<RunningListener> {
  const [port = 0] = await freePorts(1)
  const at = { host: HOST, port }
  const config: BrokerListenerConfig = { name: 'PLAINTEXT', bind: at, advertised: at, securityProtocol: 'PLAINTEXT' }
  await broker.start({ listeners: [config], ...change })
  const listener = new KafkaServer(broker.running.context).createListener(config)
  await new Promise<void>((resolve, reject) => {
    listener.start((error) => (error === null ? resolve() : reject(error)))
  })
  return { port, listener }
}

const stopListener = ({ listener }: RunningListener): Promise<void> =>
  new Promise((resolve) => listener.stop(() => resolve()))

function kafkaOf(listeners: readonly RunningListener[]): Kafka {
  const brokers = listeners.map(({ port }) => `${HOST}:${port}`)
  return new Kafka({
    brokers,
    clientId: 'js',
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 50, retries: 20 },
  })
}

describe('over a real broker', () => {
  test('kafkajs continues to write when the leader stops and another replica takes over', async () => {
    await using cluster = new Cluster('kafkajs-failover', 3)
    const listeners = await Promise.all(cluster.brokers.map((broker) => startListener(broker)))
    await cluster.topic('t', [1, 2, 3])
    const producer = kafkaOf(listeners).producer({ allowAutoTopicCreation: false })
    await producer.connect()
    const send = (value: string): Promise<unknown> =>
      producer.send({ topic: 't', acks: -1, messages: [{ value }], timeout: 5000 })
    for (let i = 0; i < 50; i++) await send(`before ${i}`)
    const first = cluster.leader('t')
    await Promise.all([first.stop(), stopListener(listeners[first.id - 1] as RunningListener)])
    for (let i = 0; i < 50; i++) await send(`after ${i}`)
    await producer.disconnect()
    const second = cluster.leader('t')
    expect(second.id).not.toBe(first.id)
    const values = await eventually(async () => {
      const read = await second.read('t')
      expect(read.length).toBeGreaterThanOrEqual(100)
      return read
    })
    // Every acknowledged record must be present. A record whose request was interrupted may be duplicated.
    const wanted = ['before', 'after'].flatMap((when) => Array.from({ length: 50 }, (_, i) => `${when} ${i}`))
    expect([...new Set(values)]).toEqual(wanted)
    await Promise.all(listeners.filter((_, at) => at !== first.id - 1).map(stopListener))
  })

  test.skipIf(!hasKcat)('kcat writes to and reads from partitions with three different leaders', async () => {
    await using cluster = new Cluster('kcat-three', 3)
    const listeners = await Promise.all(cluster.brokers.map((broker) => startListener(broker)))
    cluster.controller.createTopic('spread', [[1], [2], [3]], {})
    await eventually(() => {
      for (const id of [1, 2, 3]) cluster.broker(id).replica('spread', id - 1)
    })
    const kcat = (args: readonly string[], input = ''): Promise<string> =>
      new Promise((resolve, reject) => {
        const list = ['-b', `${HOST}:${listeners[0]?.port ?? 0}`, ...args]
        const child = execFile('kcat', list, { timeout: 120_000 }, (error, out) =>
          error === null ? resolve(out) : reject(error),
        )
        child.stdin?.end(input)
      })
    const lines = Array.from({ length: 3000 }, (_, at) => `line ${at}`)
    await kcat(['-P', '-t', 'spread', '-X', 'acks=all'], lines.join('\n'))
    const read = await kcat(['-C', '-t', 'spread', '-o', 'beginning', '-e', '-q'])
    const order = (texts: readonly string[]): string[] => [...texts].sort()
    expect(order(read.trimEnd().split('\n'))).toEqual(order(lines))
    await Promise.all(listeners.map(stopListener))
  })

  test.skipIf(!hasKcat)('kcat in the rack of a follower reads from that follower', async () => {
    await using cluster = new Cluster('kcat-rack', 2)
    const properties = new Map([['replica.selector.class', 'org.apache.kafka.common.replica.RackAwareReplicaSelector']])
    const listeners = await Promise.all(
      cluster.brokers.map((broker) => startListener(broker, { rack: `rack-${broker.id}`, properties })),
    )
    await cluster.topic('t', [1, 2])
    await cluster.isr('t', [1, 2])
    const lines = Array.from({ length: 500 }, (_, at) => `line ${at}`)
    for (const line of lines) await cluster.broker(1).produce('t', [line])
    const read = (rack: string): Promise<string> =>
      new Promise((resolve, reject) => {
        const args = ['-C', '-b', `${HOST}:${listeners[0]?.port ?? 0}`, '-t', 't', '-o', 'beginning', '-e', '-q']
        execFile('kcat', [...args, '-X', `client.rack=${rack}`], { timeout: 120_000 }, (error, out) =>
          error === null ? resolve(out) : reject(error),
        )
      })
    const served = (id: number): number => cluster.broker(id).running.status().counters.fetchedBytes
    expect((await read('rack-1')).trimEnd().split('\n')).toEqual(lines)
    expect([served(1) > 0, served(2)]).toEqual([true, 0])
    const before = served(1)
    expect((await read('rack-2')).trimEnd().split('\n')).toEqual(lines)
    expect([served(1), served(2) > 0]).toEqual([before, true])
    await Promise.all(listeners.map(stopListener))
  })
})
