import { encodeBatch } from '@millrace/records'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, vi } from 'vitest'
import {
  type Client,
  type ConsumedRecord,
  type Format,
  type FormatEvent,
  json,
  type RecordFormats,
  text,
} from '../../src/index.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { ScriptedGroup } from '../group/scripted-group.ts'
import { within } from '../promises.ts'

const TOPIC = 'orders'

function fill(cluster: FakeCluster, values: readonly (string | null)[], partition = 0): void {
  if (values.length === 0) return
  const records = values.map((value) => ({
    timestamp: 1,
    key: null,
    value: value === null ? null : Buffer.from(value),
  }))
  cluster.append(TOPIC, partition, encodeBatch(records, {}))
}

/** A format for values such as `7:apple`, which can be decoded only after schema 7 is loaded. */
class Schemas implements Format<string> {
  readonly loaded = new Set<string>()
  readonly requests: string[] = []
  /** The errors with which the next schema requests fail. */
  readonly failures: Error[] = []
  /** The schema that cannot be loaded now. */
  missing: string | null = null
  /** The schema that does not exist. */
  unknown: string | null = null
  /** How long it takes to load a schema. */
  latencyMs = 0
  readonly decoded: string[] = []

  encode(value: string): Uint8Array {
    return Buffer.from(value)
  }

  decode(bytes: Uint8Array): string {
    const [id = '', value = ''] = text.decode(bytes).split(':')
    if (!this.loaded.has(id)) throw new Error(`schema ${id} is not loaded`)
    this.decoded.push(value)
    return value
  }

  prepareDecode(bytes: Uint8Array): Promise<void> | undefined {
    const [id = ''] = text.decode(bytes).split(':')
    return this.loaded.has(id) ? undefined : this.load(id)
  }

  private async load(id: string): Promise<void> {
    this.requests.push(id)
    const failure = this.failures.shift()
    if (failure !== undefined) throw failure
    if (this.latencyMs > 0) await sleep(this.latencyMs)
    if (id === this.missing) throw new TypeError('fetch failed')
    if (id === this.unknown) throw Object.assign(new Error(`there is no schema ${id}`), { retriable: false })
    this.loaded.add(id)
  }
}

/** The three ways to consume with formats. Each reads `count` records, including undecodable ones. */
const READERS: Record<string, (client: Client, options: Options, count: number) => Promise<(string | null)[]>> = {
  'a consumer without a group': async (client, options, count) => {
    const values: (string | null)[] = []
    const consumer = client.consumer({ ...options, assign: [{ topic: TOPIC }] })
    for await (const { value } of consumer) if (values.push(value) === count) break
    return values
  },
  'its batches': async (client, options, count) => {
    const values: (string | null)[] = []
    const consumer = client.consumer({ ...options, assign: [{ topic: TOPIC }] })
    for await (const batch of consumer.batches()) if (values.push(...batch.map(({ value }) => value)) >= count) break
    return values
  },
  'a member of a group': async (client, options, count) => {
    const values: (string | null)[] = []
    const consumer = client.consumer({ ...options, group: 'g', topics: [TOPIC] })
    for await (const { value } of consumer) if (values.push(value) === count) break
    return values
  },
  'the batches of a member': async (client, options, count) => {
    const values: (string | null)[] = []
    const consumer = client.consumer({ ...options, group: 'g', topics: [TOPIC] })
    for await (const batch of consumer.batches()) if (values.push(...batch.map(({ value }) => value)) >= count) break
    return values
  },
  'the handler of a member': async (client, options, count) => {
    const values: (string | null)[] = []
    const consumer = client.consumer({ ...options, group: 'g', topics: [TOPIC] })
    await consumer.run(({ value }) => {
      if (values.push(value) === count) void consumer.close()
    })
    return values
  },
}
type Options = RecordFormats<Uint8Array, string> & {
  maxWaitMs?: number
  onUndecodable?: (record: ConsumedRecord) => unknown
}

async function start(values: readonly (string | null)[]): Promise<FakeCluster> {
  const cluster = await FakeCluster.start()
  cluster.topic(TOPIC)
  fill(cluster, values)
  ScriptedGroup.on(cluster)
  return cluster
}

interface FormatReports extends Disposable {
  readonly events: readonly FormatEvent[]
  readonly warnings: readonly unknown[]
}

/**
 * Collects the events and warnings that the client emits when a partition is blocked by a schema that fails to load.
 */
function formatReports(): FormatReports {
  const events: FormatEvent[] = []
  const warnings: unknown[] = []
  const listen = (event: unknown): void => void events.push(event as FormatEvent)
  subscribe('millrace:client:format', listen)
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation((message) => void warnings.push(message))
  return {
    events,
    warnings,
    [Symbol.dispose]: () => {
      unsubscribe('millrace:client:format', listen)
      warn.mockRestore()
    },
  }
}

describe.each(Object.entries(READERS))('%s', (_, read) => {
  it('counts a record as read once it can be decoded', async () => {
    await using cluster = await start(['1:a', '1:b'])
    const value = new Schemas()
    value.failures.push(new TypeError('fetch failed'))
    const client = cluster.client()
    const counts: number[] = []
    const counting = {
      decode: (bytes: Uint8Array) => value.decode(bytes),
      encode: (input: string) => value.encode(input),
      prepareDecode: (bytes: Uint8Array) => {
        counts.push(client.metrics().recordsRead)
        return value.prepareDecode(bytes)
      },
    }
    expect(await read(client, { value: counting }, 2)).toEqual(['a', 'b'])
    expect(new Set(counts)).toEqual(new Set([0]))
    expect(client.metrics().recordsRead).toBe(2)
  })

  it('waits once for what its format has to load', async () => {
    await using cluster = await start(['1:a', '1:b', null, '2:c', '1:d'])
    const value = new Schemas()
    expect(await read(cluster.client(), { value }, 5)).toEqual(['a', 'b', null, 'c', 'd'])
    expect(value.requests).toEqual(['1', '2'])
  })

  it('retries loading after a temporary error, and skips no record', async () => {
    await using cluster = await start(['1:a', '1:b'])
    const value = new Schemas()
    value.failures.push(new TypeError('fetch failed'), Object.assign(new Error('overloaded'), { retriable: true }))
    const onUndecodable = (): never => expect.fail('the record can be decoded')
    expect(await read(cluster.client(), { value, onUndecodable }, 2)).toEqual(['a', 'b'])
    expect(value.requests).toEqual(['1', '1', '1'])
  })

  it('hands over as bytes what cannot be decoded', async () => {
    await using cluster = await start(['"a"', 'no JSON', '"b"'])
    const bytes: string[] = []
    const onUndecodable = async ({ value }: ConsumedRecord): Promise<void> => {
      await Promise.resolve()
      bytes.push(text.decode(value as Uint8Array))
    }
    expect(await read(cluster.client(), { value: json<string>(), onUndecodable }, 2)).toEqual(['a', 'b'])
    expect(bytes).toEqual(['no JSON'])
  })

  it('ends with an error at a record that cannot be decoded', async () => {
    await using cluster = await start(['1:a'])
    const value = new Schemas()
    value.failures.push(Object.assign(new Error('there is no schema 1'), { retriable: false }))
    await expect(read(cluster.client(), { value }, 1)).rejects.toMatchObject({
      name: 'DecodingError',
      message: 'topic orders partition 0 offset 0: the value cannot be decoded: there is no schema 1',
    })
  })

  it('reads other partitions while a schema is missing for longer than the retry timeout, then goes on there', async () => {
    await using cluster = await start([])
    cluster.topic(TOPIC, 2)
    for (const text of ['1:a', '2:b', '1:c']) fill(cluster, [text])
    const value = new Schemas()
    value.missing = '2'
    using reports = formatReports()
    const { events, warnings } = reports
    const reading = read(cluster.client({ retryTimeoutMs: 100 }), { value, maxWaitMs: 20 }, 5)
    await expect.poll(() => events.length).toBeGreaterThan(0)
    cluster.time.hurry()
    await expect.poll(() => events.length).toBeGreaterThan(2)
    for (const text of ['1:x', '1:y']) fill(cluster, [text], 1)
    await expect.poll(() => value.decoded.toSorted()).toEqual(['a', 'x', 'y'])
    value.missing = null
    const values = await reading
    expect(values.filter((entry) => 'abc'.includes(entry ?? ''))).toEqual(['a', 'b', 'c'])
    expect(values).toHaveLength(5)
    expect(warnings).toEqual([
      expect.stringMatching(/^topic orders partition 0 is blocked at offset 1, because .*: fetch failed/),
    ])
    expect(events[0]).toMatchObject({ topic: TOPIC, partition: 0, offset: 1, error: { message: 'fetch failed' } })
    expect(events.at(-1)).toMatchObject({ partition: 0, error: null })
  })

  it('ends with an error when nothing can be loaded', async () => {
    await using cluster = await start(['1:a'])
    const value = new Schemas()
    value.failures.push(...Array.from({ length: 1_000 }, () => new TypeError('fetch failed')))
    await expect(read(cluster.client({ retryTimeoutMs: 200 }), { value }, 1)).rejects.toThrow(
      'last error: fetch failed',
    )
  })
})

describe('a consumer during an outage of the registry', () => {
  const read = READERS['the handler of a member'] as (typeof READERS)[string]

  it('waits if its format has already reached the registry for an earlier consumer', async () => {
    await using cluster = await start(['1:a'])
    const value: Schemas = Object.assign(new Schemas(), { missing: '2' })
    const client = cluster.client()
    for await (const _ of client.consumer({ assign: [{ topic: TOPIC }], until: 'end', value }));
    fill(cluster, ['2:b'])
    using reports = formatReports()
    const reading = read(client, { value, maxWaitMs: 20 }, 2)
    cluster.time.hurry()
    await expect.poll(() => reports.events.length).toBeGreaterThan(0)
    value.missing = null
    expect(await reading).toEqual(['a', 'b'])
  })

  it('learns afterwards that a schema does not exist, although that answer takes time', async () => {
    await using cluster = await start(['1:a'])
    for (const text of ['2:b', '1:c']) fill(cluster, [text])
    const value: Schemas = Object.assign(new Schemas(), { missing: '2', unknown: '2', latencyMs: 10 })
    const undecodable: number[] = []
    const onUndecodable = ({ offset }: ConsumedRecord): unknown => undecodable.push(offset)
    using reports = formatReports()
    const reading = read(cluster.client(), { value, onUndecodable, maxWaitMs: 20 }, 2)
    cluster.time.hurry()
    await expect.poll(() => reports.events.length).toBeGreaterThan(0)
    value.missing = null
    expect(await reading).toEqual(['a', 'c'])
    expect(undecodable).toEqual([1])
  })
})

describe('a consumer whose program seeks while a schema is missing', () => {
  it.each([
    [
      'with a group',
      (client: Client, value: Schemas) => client.consumer({ group: 'g', topics: [TOPIC], maxWaitMs: 20, value }),
    ],
    [
      'without a group',
      (client: Client, value: Schemas) => client.consumer({ assign: [{ topic: TOPIC }], maxWaitMs: 20, value }),
    ],
  ])('goes on at once (%s)', async (_, open) => {
    await using cluster = await start([])
    for (const text of ['1:a', '2:b', '3:c']) fill(cluster, [text])
    const schemas = Object.assign(new Schemas(), { missing: '2', latencyMs: 10 })
    using reports = formatReports()
    const consumer = open(cluster.client({ retryTimeoutMs: 100 }), schemas)
    const values: (string | null)[] = []
    const reading = (async () => {
      for await (const { value } of consumer) if (values.push(value) === 2) break
    })()
    // After five failures, the backoff is longer than a second.
    await expect.poll(() => reports.events.length, { timeout: 20_000 }).toBe(5)
    await consumer.seek({ topic: TOPIC, partition: 0 }, { offset: 2 })
    await within(800, reading)
    expect(values).toEqual(['a', 'c'])
  })
})

describe('a consumer without a group', () => {
  it('keeps the position at a record that cannot be decoded', async () => {
    await using cluster = await start(['"a"', 'no JSON', '"b"'])
    const consumer = cluster.client().consumer({ assign: [{ topic: TOPIC }], value: json<string>() })
    const values: (string | null)[] = []
    const reading = (async () => {
      for await (const { value } of consumer) values.push(value)
    })()
    await expect(reading).rejects.toThrow('topic orders partition 0 offset 1: the value cannot be decoded')
    expect(values).toEqual(['a'])
    expect(consumer.position).toEqual([{ topic: TOPIC, partition: 0, offset: 1 }])
  })
})
