import { SeededRandom } from '@millrace/runtime'
import { type SchemaRegistry, schemaRegistry } from '@millrace/registry'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, inject, it } from 'vitest'
import { numberKey } from '../src/comparing/numbers.ts'
import { compileFilter, readPage, RecordDecoder, runQuery, TopicSearch } from '../src/index.ts'
import {
  type Condition,
  decimalText,
  drawComparison,
  drawCondition,
  drawSample,
  MS,
  NAMES,
  ONE,
  oneOf,
  type Operand,
  OPERANDS,
  type Sample,
  timeText,
} from './drawn-conditions.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SCALES = { cents: 2, fine: 18 } as const

let cluster: TestCluster
let registry: SchemaRegistry

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, registry: true })
  registry = schemaRegistry({ url: cluster.registry })
})
afterAll(() => cluster.close())

function avroOf(format: keyof typeof SCALES) {
  const fields = [
    { name: 'amount', type: ['null', { type: 'bytes', logicalType: 'decimal', precision: 38, scale: SCALES[format] }] },
    { name: 'price', type: ['null', 'string'] },
    { name: 'id', type: ['null', 'long'] },
    { name: 'at', type: ['null', { type: 'long', logicalType: 'timestamp-millis' }] },
    { name: 'name', type: 'string' },
  ]
  return registry.jsonText({
    type: 'AVRO',
    schema: JSON.stringify({ type: 'record', name: format, fields }),
    subjectNameStrategy: 'record',
  })
}

/** Formats a sample's fields as JSON. For Avro, decimals are strings and times have a fixed format. */
function jsonOf(random: SeededRandom, { format, fields }: Sample): string {
  const { amount, price, id, at, name } = fields as NonNullable<Sample['fields']>
  const isAvro = format in SCALES
  const parts = {
    amount: amount === null ? null : isAvro ? `"${decimalText(amount, 0)}"` : decimalText(amount, random.below(4)),
    price: price === null ? null : `"${decimalText(price, 2)}"`,
    id: id === null ? null : id / ONE,
    at: at === null ? null : `"${isAvro ? new Date(Number(at / MS)).toISOString() : timeText(random, at)}"`,
    name: JSON.stringify(name),
  }
  const json = `{${Object.entries(parts)
    .map(([field, text]) => `"${field}": ${text}`)
    .join(', ')}}`
  const escape = (sign: string): string =>
    sign === '/' ? '\\/' : `\\u${sign.charCodeAt(0).toString(16).padStart(4, '0')}`
  return format === 'escaped' ? json.replaceAll(/[^ -.0-~]/g, escape) : json
}

const OTHERS = { text: 'plain', broken: "{'amount': 120}", bytes: Buffer.of(0xff, 0x7b), deletion: null } as const

async function write(random: SeededRandom, topic: string, samples: readonly Sample[]): Promise<void> {
  const { client } = cluster
  await client.admin.createTopic({ name: topic, partitions: 1, configs: { 'retention.ms': '-1' } })
  await using plain = client.producer()
  await using cents = client.producer({ value: avroOf('cents') })
  await using fine = client.producer({ value: avroOf('fine') })
  for (const sample of samples) {
    const { format, fields, time } = sample
    const position = { topic, timestamp: Number(time / MS) }
    if (format === 'cents' || format === 'fine')
      await { cents, fine }[format].send({ ...position, value: jsonOf(random, sample) })
    else
      await plain.send({
        ...position,
        value: fields === null ? OTHERS[format as keyof typeof OTHERS] : jsonOf(random, sample),
      })
  }
}

/** A query and the records that it must return. In SQL, the topic is called `t`. */
interface Check {
  readonly kind: string
  readonly text: string
  readonly expected: readonly Sample[]
}

/** A statement template for each clause that can contain a condition. */
const CLAUSES: Readonly<Record<string, (condition: string) => string>> = {
  where: (condition) => `select offset from t where ${condition}`,
  case: (condition) => `select offset from t where case when ${condition} then 1 else 0 end`,
  on: (condition) => `select offset from (select 1) join t on ${condition}`,
  having: (condition) => `select offset from t group by offset having ${condition}`,
  column: (condition) => `select offset from (select offset, ${condition} as fits from t) where fits`,
}

/** Builds the checks that compare records with each other, such as `min`, `group by` and joins. */
function checksOf({ name, sql, of }: Operand, all: readonly Sample[]): readonly Check[] {
  const known = all.filter((sample) => of(sample) !== null)
  const sorted = known.toSorted((a, b) => Number((of(a) as bigint) - (of(b) as bigint)))
  const like = (others: readonly Sample[]) => known.filter((sample) => others.some((other) => of(other) === of(sample)))
  const early = known.filter(({ offset }) => offset < 5)
  const values = `(select offset, ${sql} as v from t where ${sql} is not null)`
  const checks: readonly (readonly [string, string, readonly Sample[]])[] = [
    ['order by', `select offset from ${values} order by v, 1 limit 9`, sorted.slice(0, 9)],
    [
      'window',
      `select offset from (select offset, rank() over (order by v desc) as r from ${values}) where r = 1`,
      like(sorted.slice(-1)),
    ],
    ['min', `select offset from t where ${sql} = (select min(${sql}) from t)`, like(sorted.slice(0, 1))],
    ['max', `select offset from t where ${sql} >= (select max(v) from ${values})`, like(sorted.slice(-1))],
    [
      'group by',
      `select min(offset) as offset from ${values} group by v`,
      known.filter((sample) => like([sample])[0] === sample),
    ],
    [
      'join',
      `select b.offset from ${values} a join ${values} b on a.v = b.v where a.offset < 5 group by 1`,
      like(early),
    ],
    ['in a subquery', `select offset from t where ${sql} in (select ${sql} from t where offset < 5)`, like(early)],
  ]
  return checks.map(([kind, text, expected]) => ({ kind: `${kind} ${name}`, text, expected }))
}

function offsetsOf(records: readonly { readonly offset: number }[]): string {
  return records
    .map(({ offset }) => offset)
    .toSorted((a, b) => a - b)
    .join()
}

/**
 * Returns the offsets that each statement finds. The statements are combined into one union, because every separate
 * query would start a process.
 */
async function asked(topic: string, checks: readonly Check[]): Promise<readonly string[]> {
  const all = checks.map(({ text }, at) => `select ${at}, offset from (${text})`).join(' union all ')
  const options = { decode: new RecordDecoder({ registry }), maxRows: 1e6, skipUndecodable: true }
  const { rows } = await runQuery(cluster.client, `with t as (select * from "${topic}") ${all}`, options)
  return checks.map((_, at) => offsetsOf(rows.flatMap(([of, offset]) => (of === at ? { offset: Number(offset) } : []))))
}

/** Runs a condition in a simple statement, the only kind to which predicate pushdown applies. */
async function queryWithPushdown(topic: string, condition: string): Promise<string> {
  const sql = `select offset from "${topic}" where ${condition}`
  const { rows } = await runQuery(cluster.client, sql, {
    decode: new RecordDecoder({ registry }),
    skipUndecodable: true,
  })
  return offsetsOf(rows.map(([offset]) => ({ offset: Number(offset) })))
}

async function searched(topic: string, text: string): Promise<string> {
  const decode = new RecordDecoder({ registry })
  const search = new TopicSearch({
    client: cluster.client,
    topic,
    filter: compileFilter(text),
    decode,
    maxFound: 1_000,
  })
  await search.run(new AbortController().signal)
  return offsetsOf(search.state.found)
}

it.each(Array.from({ length: 3 * inject('depth') }, (_, at) => FIRST + at))(
  'SQL, the search and a plain model find the same records, seed %i',
  async (seed) => {
    const random = new SeededRandom(`conditions ${seed}`)
    const topic = `drawn-${seed}`
    const samples = Array.from({ length: 40 }, (_, offset) => drawSample(random, offset))
    await write(random, topic, samples)
    const wrong: string[] = []
    const judge = ({ kind, text, expected }: Check, found: string | undefined): void => {
      if (found !== offsetsOf(expected)) wrong.push(`${kind}: ${text} finds [${found}], not [${offsetsOf(expected)}]`)
    }
    const fitting = ({ fits }: Condition) => samples.filter((sample) => fits(sample) === true)
    const conditions = Array.from({ length: 40 }, () => drawCondition(random, 2))
    const checks = [
      ...conditions.map((tested) => {
        const [kind, position] = oneOf(random, Object.entries(CLAUSES))
        return { kind, text: position(tested.sql), expected: fitting(tested) }
      }),
      ...OPERANDS.flatMap((operand) => checksOf(operand, samples)),
    ]
    for (const [at, found] of (await asked(topic, checks)).entries()) judge(checks[at] as Check, found)
    const plain = drawComparison(random, oneOf(random, OPERANDS))
    judge({ kind: 'plain', text: plain.sql, expected: fitting(plain) }, await queryWithPushdown(topic, plain.sql))
    for (const tested of conditions)
      judge({ kind: 'search', text: tested.sql, expected: fitting(tested) }, await searched(topic, tested.sql))
    for (const text of NAMES)
      judge(
        { kind: 'text', text, expected: samples.filter(({ fields }) => fields?.name === text) },
        await searched(topic, text),
      )
    expect(wrong).toEqual([])
  },
)

it('SQL shows a record as it is decoded, but its decimals as numbers, and sums them exactly', async () => {
  const random = new SeededRandom(`shown ${FIRST}`)
  const samples = Array.from({ length: 60 }, (_, offset) => drawSample(random, offset))
  await write(random, 'shown', samples)
  const decode = new RecordDecoder({ registry })
  const { records } = await readPage(cluster.client, { topic: 'shown', at: 'oldest', count: 60 })
  const sql = "select value, sum(value->>'amount') over () from shown order by offset"
  const { rows } = await runQuery(cluster.client, sql, { decode, skipUndecodable: true })
  const texts = (await decode.decodeAll(records)).map((entry) => entry.decoded.value?.text ?? null)
  expect(rows.map(([value]) => value)).toEqual(
    texts.map((text) => text?.replace(/"amount":"([^"]+)"/, '"amount":$1') ?? null),
  )
  const sum = samples.reduce((total, { fields }) => total + (fields?.amount ?? 0n), 0n)
  expect(numberKey(String(rows[0]?.[1]))).toBe(numberKey(decimalText(sum, 0)))
})
