// Tests a table that has every column type of its database: the snapshot, the streamed changes, and the tables that the
// JDBC sink writes from them.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type ColumnKind, nameOf } from '../../src/harness/every-column/column-kind.ts'
import type { Row } from '../../src/harness/databases/connection.ts'
import { startSmallCluster } from '../../src/harness/databases/small-cluster.ts'
import { type Server, SERVERS } from '../../src/harness/every-column/servers.ts'
import { KillableWorker } from '../../src/harness/cluster/killable-worker.ts'

const SESSION_MS = 30_000
/** A long polling interval, because each poll needs requests to the worker and a new consumer or query. */
const SELDOM = { interval: 200 }
const JSON_WITH_SCHEMAS = {
  'key.converter': 'JsonConverter',
  'key.converter.schemas.enable': 'true',
  'value.converter': 'JsonConverter',
  'value.converter.schemas.enable': 'true',
}

interface Change {
  readonly schema: unknown
  readonly payload: { readonly op: string; readonly after: Row }
}

let cluster: TestCluster
let worker: KillableWorker
const directory = mkdtempSync(join(tmpdir(), 'every-column-'))
beforeAll(async () => {
  cluster = await startSmallCluster()
  worker = await KillableWorker.create(directory)
  await worker.configure({ bootstrap: cluster.bootstrap, isExact: false, sessionMs: SESSION_MS })
})
afterAll(async () => {
  await worker?.process.kill('SIGTERM')
  await cluster?.close()
  rmSync(directory, { recursive: true })
})

/** Inserts two rows with explicit values in all columns, and one with the database's defaults. */
async function insertRows({ ask, columns, quote }: Server, first: number): Promise<void> {
  const written = columns.filter(({ values }) => values !== undefined)
  const names = written.map((column) => quote(nameOf(column))).join(', ')
  for (const at of [0, 1]) {
    const values = written.map((column) => column.values?.[at]).join(', ')
    await ask(`INSERT INTO every_column (id, ${names}) VALUES (${first + at}, ${values})`)
  }
  await ask(`INSERT INTO every_column (id) VALUES (${first + 2})`)
}

/** The changes in a topic. Numbers are text, so that they keep all digits. */
async function changesIn(topic: string): Promise<readonly Change[]> {
  const exactly = (_: string, value: unknown, { source }: { source?: string } = {}): unknown =>
    typeof value === 'number' ? `number ${source}` : value
  const changes: Change[] = []
  for await (const { value } of cluster.client.consumer({ assign: [{ topic }], until: 'end' }))
    changes.push(JSON.parse(Buffer.from(value ?? []).toString(), exactly) as Change)
  return changes
}

/** Waits for the changes in a topic, or for the error of the connector. */
async function changesFrom(name: string, topic: string, count: number): Promise<readonly Change[]> {
  await expect
    .poll(async () => {
      const status = await worker.ask('GET', `/connectors/${name}/status`)
      const trace = /"trace":"[^"]{0,500}/.exec(JSON.stringify(status))?.[0]
      return trace ?? (await changesIn(topic).catch(() => [])).length
    }, SELDOM)
    .toBe(count)
  return changesIn(topic)
}

/** Compares a table that the sink wrote with the source table, and returns the columns whose values differ. */
async function differences(server: Server, table: 'copied' | 'created'): Promise<readonly string[]> {
  const all = server.columns.filter(({ created, isUnread }) => table === 'copied' || (created !== null && !isUnread))
  const differing: string[] = []
  for (const column of all) {
    const rows = await server.ask(`SELECT o.id FROM every_column AS o WHERE ${server.differs(column, table)}`)
    if (rows.length > 0) differing.push(`${column.name} of ${rows.map(({ id }) => id).join()}`)
  }
  return differing
}

/** Exercises a source connector's offsets API: reads the offsets, writes them back unchanged, and then resets them. */
async function changeOffsets(name: string): Promise<void> {
  const path = `/connectors/${name}/offsets`
  await worker.ask('PUT', `/connectors/${name}/stop`)
  await worker.ask('PATCH', path, (await worker.ask('GET', path)) as object)
  const shown = (await worker.ask('GET', path)) as { readonly offsets: readonly object[] }
  expect(shown.offsets.length).toBeGreaterThan(0)
  await worker.ask('DELETE', path)
  const types = { partition: { server: name, exact_types: true }, offset: { exact_types: true, was_reset: true } }
  const keys = { partition: { server: name, keys_of_table: expect.stringMatching(/\.every_column$/) as string } }
  expect(await worker.ask('GET', path)).toMatchObject({ offsets: [types, keys] })
}

describe.each(SERVERS)('$name', ({ name, isThere, start }) => {
  it.skipIf(!isThere)(
    'has the same columns and values in a snapshot, in changes and in copies of the table',
    async () => {
      await using server = await start()
      for (const statement of server.creation) await server.ask(statement)
      await insertRows(server, 1)
      const prefix = name.replace(' ', '').toLowerCase()
      const topic = `${prefix}.${server.topic}`
      const source = { ...server.source, ...JSON_WITH_SCHEMAS, 'topic.prefix': prefix }
      await worker.ask('PUT', `/connectors/${prefix}/config`, source)
      await changesFrom(prefix, topic, 3)
      await insertRows(server, 11)
      const changes = await changesFrom(prefix, topic, 6)

      expect(changes.map(({ payload }) => payload.op)).toEqual(['r', 'r', 'r', 'c', 'c', 'c'])
      const isCompared = (column: ColumnKind): boolean => column.isNumbered !== true && column.isUnread !== true
      const compared = server.columns.filter(isCompared).map(nameOf)
      const [inSnapshot, inLog] = [changes.slice(0, 3), changes.slice(3)].map((part) =>
        part.map(({ schema, payload: { after } }) => ({
          schema,
          names: Object.keys(after),
          values: compared.map((column) => [column, after[column]]),
        })),
      )
      expect(inLog).toEqual(inSnapshot)
      const read = server.columns.filter(({ isUnread }) => isUnread !== true)
      expect(new Set(inLog?.[0]?.names)).toEqual(new Set(['id', ...read.map(nameOf)]))

      for (const table of ['copied', 'created'] as const) {
        const sink = {
          'connector.class': 'jdbc-sink',
          ...JSON_WITH_SCHEMAS,
          topics: topic,
          'connection.url': server.url,
          'table.name.format': table,
          'insert.mode': 'upsert',
          'pk.mode': 'record_key',
          'auto.create': 'true',
        }
        await worker.ask('PUT', `/connectors/${prefix}-${table}/config`, sink)
        await expect
          .poll(async () => {
            const status = JSON.stringify(await worker.ask('GET', `/connectors/${prefix}-${table}/status`))
            const rows = await server.ask(`SELECT id FROM ${table}`).catch(() => [])
            return /"trace":"[^"]{0,500}/.exec(status)?.[0] ?? rows.length
          }, SELDOM)
          .toBe(6)
        expect([table, await differences(server, table)]).toEqual([table, []])
      }
      await changeOffsets(prefix)
      for (const connector of [prefix, `${prefix}-copied`, `${prefix}-created`])
        await worker.ask('DELETE', `/connectors/${connector}`)
    },
  )
})
