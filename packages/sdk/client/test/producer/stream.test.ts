import { ErrorCode } from '@millrace/base'
import { ProduceApi } from '@millrace/protocol'
import { Readable, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { describe, expect, it } from 'vitest'
import { json } from '../../src/index.ts'
import { refusing } from '../fake-answers.ts'
import { FakeCluster } from '../fake-cluster.ts'

const TOPIC = 'lines'

function numbered(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `line ${at}`)
}

describe('a stream of a producer', () => {
  it('sends what a pipeline writes, and has finished when all is acknowledged', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ lingerMs: 60_000 })
    await pipeline(Readable.from(numbered(5_000)), producer.stream({ topic: TOPIC }))
    expect(cluster.values(TOPIC)).toEqual(numbered(5_000))
    await pipeline(Readable.from([]), producer.stream())
  })

  it('takes records, text and bytes, and records of the type of the formats', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.topic('other')
    const client = cluster.client()
    const chunks = ['text', Buffer.from('bytes'), { value: 'record', key: 'k' }, { topic: 'other', value: 'there' }]
    await pipeline(Readable.from(chunks), client.producer().stream({ topic: TOPIC }))
    const orders = client.producer({ value: json<{ id: number }>() }).stream({ topic: TOPIC })
    await pipeline(Readable.from([{ value: { id: 1 } }]), orders)
    expect(cluster.values(TOPIC)).toEqual(['text', 'bytes', 'record', '{"id":1}'])
    expect(cluster.values('other')).toEqual(['there'])
  })

  it('reads no further while the buffer is full', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const held = Promise.withResolvers<'pass'>()
    cluster.script(ProduceApi, () => held.promise)
    let read = 0
    const source = function* (): Generator<string> {
      for (const line of numbered(2_000)) {
        read++
        yield line
      }
    }
    const producer = cluster.client().producer({ lingerMs: 0, bufferBytes: 2_000 })
    const done = pipeline(Readable.from(source()), producer.stream({ topic: TOPIC }))
    await expect.poll(() => producer.stats.recordsInFlight).toBeGreaterThan(0)
    await new Promise((resolve) => setTimeout(resolve, 20))
    expect(read).toBeLessThan(100)
    held.resolve('pass')
    await done
    expect(cluster.values(TOPIC)).toEqual(numbered(2_000))
  })

  it('is destroyed by the error of a record, and does not finish', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.script(ProduceApi, refusing(ErrorCode.TOPIC_AUTHORIZATION_FAILED))
    const producer = cluster.client().producer({ lingerMs: 0 })
    const stream = producer.stream({ topic: TOPIC })
    let finished = false
    stream.on('finish', () => (finished = true))
    await expect(pipeline(Readable.from(['a']), stream)).rejects.toMatchObject({
      codeName: 'TOPIC_AUTHORIZATION_FAILED',
    })
    expect({ finished, destroyed: stream.destroyed }).toEqual({ finished: false, destroyed: true })
    await expect(pipeline(Readable.from([5]), producer.stream({ topic: TOPIC }))).rejects.toThrow(
      'producer.send needs a record',
    )
    await expect(pipeline(Readable.from(['a']), producer.stream())).rejects.toThrow('topic is missing')
    await producer.close()
    await expect(pipeline(Readable.from(['a']), producer.stream({ topic: TOPIC }))).rejects.toThrow('was closed')
  })

  it('works as a web stream', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const stream = Writable.toWeb(cluster.client().producer().stream({ topic: TOPIC }))
    await ReadableStream.from(numbered(100)).pipeTo(stream)
    expect(cluster.values(TOPIC)).toEqual(numbered(100))
  })
})
