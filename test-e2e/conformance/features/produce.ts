import { eventually, expectTrue, expectEqual, expectRecords } from '../core/checks.ts'
import type { CodecName, PlainRecord } from '../core/operations.ts'
import { base64, sampleRecords, type TestContext } from '../core/test-context.ts'
import type { Feature } from './feature.ts'

const CODECS: readonly CodecName[] = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
const EARLIEST = -2
const TIME = 1_700_000_000_000
const binary = Buffer.from(Array.from({ length: 256 }, (_, at) => at)).toString('base64')

/** Edge-case records, by name. */
const SHAPES: Readonly<Record<string, Omit<PlainRecord, 'partition'>>> = {
  plain: { key: base64('key'), value: base64('value'), headers: [] },
  'null key': { key: null, value: base64('value'), headers: [] },
  'empty key': { key: '', value: base64('value'), headers: [] },
  'null value': { key: base64('tombstone'), value: null, headers: [] },
  'empty value': { key: base64('key'), value: '', headers: [] },
  binary: { key: binary, value: binary, headers: [['bytes', binary]] },
  'one header twice': {
    key: base64('key'),
    value: base64('v'),
    headers: [
      ['h', base64('1')],
      ['h', base64('2')],
    ],
  },
  'null header': { key: base64('key'), value: base64('v'), headers: [['nothing', null]] },
  'empty header': { key: base64('key'), value: base64('v'), headers: [['empty', '']] },
  unicode: { key: base64('schlüssel'), value: base64('値'), headers: [['größe', base64('🐟')]] },
  large: { key: base64('large'), value: base64('0123456789'.repeat(20_000)), headers: [] },
}

/** One test per codec. Each checks that the stored batches use the codec, and that the client can read them back. */
export const codecFeatures: readonly Feature[] = CODECS.map((codec) => ({
  name: `produce-${codec}`,
  shows: `records written with ${codec === 'none' ? 'no codec' : codec} are stored in this form and can be read by the same client`,
  run: (context) => producesWith(context, codec),
}))

async function producesWith(context: TestContext, codec: CodecName): Promise<void> {
  const partitions = context.limitations.noPartitionChoice === true ? 1 : 2
  const topic = await context.topic(partitions)
  const records = sampleRecords(partitions, 50)
  await context.ask('produce', { topic, records, codec })
  const from: Record<string, number> = {}
  for (let partition = 0; partition < partitions; partition++) {
    const { records: stored, batches } = await context.reference.contents(topic, partition)
    const own = records.filter((record) => record.partition === partition)
    expectRecords('stored by Produce', stored, own)
    expectEqual('codec of the stored batches', [...new Set(batches.map((batch) => batch.codec))], [codec])
    from[partition] = EARLIEST
  }
  const read = await context.ask('fetch', { topic, from, count: records.length, timeoutMs: 20_000 })
  expectRecords('read by Fetch', read.records, records)
}

/** A test for each value of acks. */
export const acksFeatures: readonly Feature[] = ([0, 1, -1] as const).map((acks) => ({
  name: `acks-${acks === -1 ? 'all' : acks}`,
  shows: `records written with acks=${acks === -1 ? 'all' : acks} arrive in order`,
  run: async (context) => {
    const topic = await context.topic()
    const [first, second] = [sampleRecords(1, 20, 'first'), sampleRecords(1, 20, 'second')]
    const { offsets } = await context.ask('produce', { topic, records: first, acks })
    if (offsets !== null && acks !== 0)
      expectEqual(
        'offsets that Produce answered',
        offsets,
        first.map((_, at) => at),
      )
    await context.ask('produce', { topic, records: second, acks })
    // Without acks=all, the records may not be readable yet.
    if (acks !== -1) await arrived(context, topic, 40)
    expectRecords('stored by Produce', (await context.reference.contents(topic, 0)).records, [...first, ...second])
  },
}))

function arrived(context: TestContext, topic: string, count: number): Promise<void> {
  return eventually('readable records (Produce, ListOffsets)', async () => {
    const end = await context.reference.offset(topic, 0, -1)
    return end >= count || `the end is ${end} of ${count}`
  })
}

export const shapesFeature: Feature = {
  name: 'record-shapes',
  shows: 'null and empty keys and values, headers, bytes and large records are written and read unchanged',
  run: async (context) => {
    const topic = await context.topic()
    const cannot = context.limitations.cannotWrite ?? []
    const records = Object.entries(SHAPES)
      .filter(([name]) => !cannot.includes(name))
      .map(([, shape], at) => ({
        ...shape,
        partition: 0,
        ...(context.limitations.noTimestamps === true ? {} : { timestamp: TIME + at * 1000 }),
      }))
    await context.ask('produce', { topic, records })
    expectRecords('stored by Produce', (await context.reference.contents(topic, 0)).records, records)
    const read = await context.ask('fetch', { topic, from: { 0: EARLIEST }, count: records.length, timeoutMs: 20_000 })
    expectRecords('read by Fetch', read.records, records)
  },
}

export const idempotenceFeature: Feature = {
  name: 'idempotent-produce',
  shows: 'batches have a producer id and consecutive sequences',
  run: async (context) => {
    const topic = await context.topic()
    const records = sampleRecords(1, 60)
    await context.ask('produce', { topic, records, idempotent: true, acks: -1 })
    const { records: stored, batches } = await context.reference.contents(topic, 0)
    expectRecords('stored by Produce', stored, records)
    expectTrue((batches[0]?.producerId ?? -1) >= 0, 'the stored batches have no producer id (InitProducerId)')
    let sequence = 0
    for (const batch of batches) {
      expectEqual('producer id of the stored batches', batch.producerId, batches[0]?.producerId)
      expectEqual('base sequence of the stored batches', batch.baseSequence, sequence)
      sequence += batch.records
    }
  },
}
