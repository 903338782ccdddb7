import { sum } from '../../harness/report/statistics.ts'
import type { Case, Peer, Run, Suite, Trial } from './case.ts'
import { orders, paymentRecords } from './orders.ts'
import { kcatConsuming, kcatProducing, keyedLines, loadIntoSqlite, READS } from './peers.ts'
import { AVRO_LANGUAGE, openCodec } from './schema-cases.ts'
import { linesOf, write } from './site.ts'

function producing(...options: readonly string[]): Run {
  return async (trial) => {
    const { site, timed } = trial
    const [topic, file] = [await site.topic(), keyedLines(trial)]
    await openCodec(site, AVRO_LANGUAGE, topic)
    await timed(() => site.cli(['produce', topic, '--key-separator', '\t', ...options], file))
    return site.end(topic)
  }
}

function consuming(input: (trial: Trial) => Promise<string>, ...options: readonly string[]): Run {
  return async (trial) => {
    const topic = await input(trial)
    const output = await trial.timed(() => trial.site.cli(['consume', topic, '--until-end', ...options]), READS)
    return linesOf(output).filter((line) => line.includes('@example.com')).length
  }
}

const jsonInput = ({ site, n }: Trial): Promise<string> => site.input(n)

function avroInput({ site, n }: Trial): Promise<string> {
  return site.shared(`Avro ${n}`, async () => {
    const name = site.name()
    await site.client.admin.createTopic({ name, partitions: 3 })
    const codec = await openCodec(site, AVRO_LANGUAGE, name)
    await write(
      site.client,
      name,
      orders(n).map((order) => ({ key: order.customer.id, value: codec.encode(order) })),
    )
    return name
  })
}

const AVRO_PRODUCER: Peer = {
  name: 'JSON.parse, avsc and the library',
  async run(trial) {
    const { site, timed } = trial
    const [topic, file] = [await site.topic(), keyedLines(trial)]
    const toRecord = ([key = '', value = '']: string[]) => ({
      key,
      value: AVRO_LANGUAGE.peer.encode(JSON.parse(value)),
    })
    await timed(() =>
      write(
        site.client,
        topic,
        linesOf(file).map((line) => toRecord(line.split('\t'))),
      ),
    )
    return site.end(topic)
  },
}

const AVRO_CONSUMER: Peer = {
  name: 'the library, avsc and JSON.stringify',
  async run(trial) {
    const { site, timed } = trial
    const consumer = site.client.consumer({ assign: [{ topic: await avroInput(trial) }], until: 'end' })
    const print = (value: Uint8Array): string =>
      JSON.stringify(AVRO_LANGUAGE.peer.decode(Buffer.from(value.subarray(5))))
    let count = 0
    await timed(async () => {
      for await (const records of consumer.batches()) {
        site.file(records.map(({ value }) => print(value as Uint8Array)).join('\n'))
        count += records.length
      }
    })
    return count
  },
}

/** The statements are valid in SQLite too. The column `n` of their rows adds up to the number of orders. */
const STATEMENTS: Readonly<Record<string, string>> = {
  filter: `select count(*) n from ORDERS where value->>'$.customer.country' <> 'NL' and value->>'total' >= 0`,
  'group by': `select value->>'$.customer.id' c, count(*) n, sum(value->>'total') from ORDERS group by 1`,
  'order by': `select 1 n, key from ORDERS order by value->>'total' desc`,
  'join on a field': `select count(*) n from ORDERS o join PAYMENTS p on o.value->>'id' = p.value->>'id'`,
  'left join on a key': `select count(p.key) n from ORDERS o left join PAYMENTS p on p.key = cast(o.value->>'id' as text)`,
  subquery: `select count(*) n from ORDERS where value->>'id' in (select value->>'id' from PAYMENTS)`,
}

function sqlCase([name, template]: readonly [string, string], input = jsonInput): Case {
  const prepare = async (trial: Trial, topic: string): Promise<{ sql: string; topics: string[] }> => {
    const payments = template.includes('PAYMENTS') ? [await trial.site.input(trial.n, paymentRecords)] : []
    return { sql: template.replace('ORDERS', topic).replace('PAYMENTS', payments.join()), topics: [topic, ...payments] }
  }
  const total = (rows: readonly unknown[]): number => sum(rows.map((row) => (row as { n: number }).n))
  const run: Run = async (trial) => {
    const { sql } = await prepare(trial, await input(trial))
    const output = await trial.timed(() => trial.site.cli(['query', sql, '--json']))
    return total(linesOf(output).map((line) => JSON.parse(line)))
  }
  const inSqlite: Run = async (trial) => {
    const { sql, topics } = await prepare(trial, await jsonInput(trial))
    return trial.timed(async () => {
      using database = await loadIntoSqlite(trial.site, topics)
      // SQLite compares every pair of rows unless the joined expression has an index.
      for (const payments of topics.slice(1)) database.exec(`create index ids on ${payments} (value->>'id')`)
      return total(database.prepare(sql).all())
    })
  }
  return { name: `SQL, ${name}`, via: 'CLI', items: 5_000, run, peer: { name: 'kcat and node:sqlite', run: inSqlite } }
}

export const COMMANDS: Suite = {
  cases: [
    { name: 'produce lines', via: 'CLI', items: 6_000, run: producing(), peer: kcatProducing() },
    { name: 'produce Avro', via: 'CLI', items: 3_000, run: producing('--value-format', 'avro'), peer: AVRO_PRODUCER },
    { name: 'consume lines', via: 'CLI', items: 10_000, run: consuming(jsonInput), peer: kcatConsuming() },
    {
      name: 'consume as JSON',
      via: 'CLI',
      items: 6_000,
      run: consuming(jsonInput, '--json'),
      peer: kcatConsuming(jsonInput, '-J'),
    },
    { name: 'consume Avro', via: 'CLI', items: 3_000, run: consuming(avroInput, '--decode'), peer: AVRO_CONSUMER },
    ...Object.entries(STATEMENTS).map((statement) => sqlCase(statement)),
    sqlCase(['group by, on Avro', STATEMENTS['group by'] as string], avroInput),
  ],
}
