// Tests, over real sockets, producers with acks=0 that disconnect as soon as they have sent everything.
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:net'
import { overrideLimits } from '@millrace/base'
import type { BrokerListenerConfig } from '@millrace/broker'
import { encodeRequest, ProduceApi } from '@millrace/protocol'
import { CompressionTypes, Kafka, logLevel } from 'kafkajs'
import { expect, test } from 'vitest'
import { Cluster } from '../../broker/test/cluster.ts'
import { freePorts } from '../../../node/testing/src/ports.ts'
import { KafkaServer } from '../src/kafka-server.ts'
import { batch, produceRequest } from './harness.ts'

const BATCHES = Array.from({ length: 20 }, (_, first) =>
  Array.from({ length: 100 }, (_, at) =>
    createHash('shake256', { outputLength: 100 }).update(`${first} ${at}`).digest('hex'),
  ),
)

const PRODUCERS: Readonly<Record<string, (port: number) => Promise<void>>> = {
  kafkajs: async (port) => {
    const timeouts = { connectionTimeout: 240_000, requestTimeout: 240_000 }
    const producer = new Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: logLevel.NOTHING, ...timeouts }).producer()
    await producer.connect()
    const request = { topic: 't', acks: 0, compression: CompressionTypes.GZIP }
    await Promise.all(
      BATCHES.map((values) => producer.send({ ...request, messages: values.map((value) => ({ value })) })),
    )
    await producer.disconnect()
  },
  'one write': async (port) => {
    const frames = BATCHES.flatMap((values, at) =>
      encodeRequest(ProduceApi, 9, at, 'plain', produceRequest('t', batch(values, { codec: 'gzip' }), { acks: 0 })),
    )
    await once(connect(port, '127.0.0.1').resume().end(Buffer.concat(frames)), 'close')
  },
}

test.each(Object.entries(PRODUCERS))('all compressed records are written: %s', async (name, produce) => {
  using _ = overrideLimits({ syncCompressedBytes: 0 })
  await using cluster = new Cluster(name.replace(' ', '-'), 1)
  const broker = cluster.broker(1)
  const [port = 0] = await freePorts(1)
  const at = { host: '127.0.0.1', port }
  const config: BrokerListenerConfig = { name: 'PLAINTEXT', bind: at, advertised: at, securityProtocol: 'PLAINTEXT' }
  await broker.start({ listeners: [config] })
  const listener = new KafkaServer(broker.running.context).createListener(config)
  await new Promise<void>((resolve) => listener.start(() => resolve()))
  try {
    await cluster.topic('t', [1])
    await produce(port)
    await expect.poll(() => broker.replica('t').latestOffset(-1, 0).offset).toBe(BATCHES.flat().length)
  } finally {
    await new Promise<void>((resolve) => listener.stop(() => resolve()))
  }
})
