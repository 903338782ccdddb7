import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { createTestCluster } from '@millrace/testing'
import { expect, inject, it } from 'vitest'
import { RecordDecoder, runQuery } from '../../src/index.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)

interface Value {
  readonly a: number
  readonly b?: string
}

interface Sample {
  readonly partition: number
  readonly offset: number
  readonly key: string | null
  readonly value: Value | null
}

/** Generates the records that the topic will hold, by partition. */
function samples(random: SeededRandom): readonly Sample[] {
  const ends = [0, 0, 0]
  return Array.from({ length: random.below(400) }, () => {
    const partition = random.below(3)
    const value =
      random.below(8) === 0 ? null : { a: random.below(20), ...(random.below(3) > 0 && { b: `b${random.below(4)}` }) }
    const key = random.below(5) === 0 ? null : `k${random.below(6)}`
    return { partition, offset: (ends[partition] as number)++, key, value }
  })
}

type Condition = readonly [sql: string, fits: (record: Sample) => boolean]

/** Generates a random condition. Some can be pushed down, and others must not be. */
function condition(random: SeededRandom): Condition {
  const number = random.below(60)
  const all: readonly Condition[] = [
    [`offset >= ${number}`, ({ offset }) => offset >= number],
    [`offset between 5 and ${number}`, ({ offset }) => offset >= 5 && offset <= number],
    [`partition = ${number % 3}`, ({ partition }) => partition === number % 3],
    [`key = 'k${number % 6}'`, ({ key }) => key === `k${number % 6}`],
    [`value->>'a' < ${number % 20}`, ({ value }) => value !== null && value.a < number % 20],
    [`value->>'a' = ${number % 20}`, ({ value }) => value?.a === number % 20],
    [`d.value->>'b' = 'b${number % 4}'`, ({ value }) => value?.b === `b${number % 4}`],
    ["value->>'b' is null", ({ value }) => value?.b === undefined],
    [`(offset = ${number} or key = 'k1')`, ({ offset, key }) => offset === number || key === 'k1'],
    ['value is not null', ({ value }) => value !== null],
  ]
  return all[random.below(all.length)] as Condition
}

it('a query finds the same records as a reference model', async () => {
  await using cluster = await createTestCluster({ nodes: 1 })
  for (let seed = FIRST; seed < FIRST + 3 * inject('depth'); seed++) {
    const random = new SeededRandom(`queries ${seed}`)
    const topic = `drawn-${seed}`
    const records = samples(random)
    await cluster.client.admin.createTopic({ name: topic, partitions: 3 })
    await cluster.client
      .producer()
      .sendAll(
        records.map(({ partition, key, value }) => ({ topic, partition, key, value: value && JSON.stringify(value) })),
      )
    const conditions = Array.from({ length: 1 + random.below(3) }, () => condition(random))
    const where = conditions.map(([sql]) => sql).join(' and ')
    const sql = `select value->>'b' as b, count(*), sum(value->>'a') from "${topic}" as d where ${where} group by 1 order by 1`
    const groups = Map.groupBy(
      records.filter((record) => conditions.every(([, fits]) => fits(record))),
      ({ value }) => value?.b ?? null,
    )
    const expected = Array.from(groups, ([b, own]) => {
      const known = own.flatMap(({ value }) => value?.a ?? [])
      return [b, own.length, known.length === 0 ? null : known.reduce((sum, a) => sum + a, 0)] as const
    })
    const { rows } = await runQuery(cluster.client, sql, { decode: new RecordDecoder() })
    expect(rows, `seed ${seed}: ${sql}`).toEqual(expected.toSorted(([a], [b]) => ((a ?? '') < (b ?? '') ? -1 : 1)))
  }
})

it('conditions that are pushed into one topic of a join change nothing in its result', async () => {
  const topicOf = (name: string) => ({
    records: samples(new SeededRandom(`${name} ${FIRST}`))
      .slice(0, 60)
      .map(({ key, value }) => ({ key, value })),
  })
  await using cluster = await createTestCluster({ nodes: 1, topics: { a: topicOf('a'), b: topicOf('b') } })
  const draw = new Draw(new SeededRandom(`joins ${FIRST}`))
  const condition = (): string =>
    `${draw.pick(['x', 'y'])}.${draw.pick(['offset >= 9', 'offset < 30', "key = 'k1'", "value->>'b' = 'b2'", 'key is null'])}`
  for (let round = 0; round < 3 * inject('depth'); round++) {
    const join = `a x ${draw.pick(['', 'left', 'right', 'full'])} join ${draw.pick(['a', 'b', 'b'])} y`
    const start = `select x.key, x.offset, y.key, y.offset from ${join} on x.value->>'a' = y.value->>'a'`
    const where = `${condition()} and ${condition()}`
    const rowsOf = async (clause: string) =>
      (await runQuery(cluster.client, `${start} where ${clause}`, { decode: new RecordDecoder() })).rows
        .map(String)
        .toSorted()
    // Nothing in parentheses is pushed down.
    expect(await rowsOf(where), `seed ${FIRST}: ${start} where ${where}`).toEqual(await rowsOf(`(${where})`))
  }
})
