// Follows the guides of the sources and the JDBC sink, with their settings and privileges, and nothing more.
import { HAS_SERVERS, startServer, type TestServer } from '@millrace/test-servers'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { jdbcSink } from '../../../../packages/connect/connect-jdbc/src/index.ts'
import { mariadb, mysql } from '../../../../packages/connect/connect-mysql/src/index.ts'
import { postgres } from '../../../../packages/connect/connect-postgres/src/index.ts'
import type { Worker } from '../../../../packages/connect/connect/src/index.ts'
import { ask, create, startCluster, startTestWorker } from '../../../../packages/connect/connect/test/workers.ts'
import { connect, connectionSettings, DATABASES, type Sql } from '../../../src/harness/databases/connection.ts'
import { urlOf } from '../../../src/harness/every-column/servers.ts'
import { type Either, FRAMEWORKS } from './schemas.ts'

const PATIENCE = { timeout: 60_000, interval: 300 }

describe.skipIf(!HAS_SERVERS).each(DATABASES)('%s', (kind) => {
  const either: Either = (one, other) => (kind === 'postgres' ? one : other)
  const quoted = (text: string): string => either(text, text.replaceAll(/"(\w+)"(?!:)/g, '`$1`'))
  let server: TestServer
  let cluster: TestCluster
  let worker: Worker
  let admin: Sql
  beforeAll(async () => {
    server = await startServer(kind)
    cluster = await startCluster({ nodes: 1 })
    const properties = { 'key.converter': 'JsonConverter', 'value.converter': 'JsonConverter' }
    worker = await startTestWorker(cluster, { connectors: [postgres, mysql, mariadb, jdbcSink], properties })
    admin = await connect(kind, server)
    const grant = 'GRANT SELECT, LOCK TABLES, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO reader'
    await admin.query(
      either("CREATE USER reader REPLICATION PASSWORD 'secret'", `CREATE USER reader IDENTIFIED BY 'secret'; ${grant}`),
    )
  })
  afterAll(async () => {
    await admin?.close()
    await worker?.stop()
    await cluster?.close()
    await server?.[Symbol.asyncDispose]()
  })

  /** Returns the rows of the source's tables as `sql` has them, in the columns that the source has now. */
  async function rowsIn(sql: Sql, source: Sql): Promise<readonly string[]> {
    const columns = await source.query<{ t: string; c: string }>(
      `SELECT table_name AS t, column_name AS c FROM information_schema.columns
       WHERE table_schema = ${either("'public'", 'DATABASE()')} ORDER BY ordinal_position`,
    )
    const texts: string[] = []
    for (const [table, own] of Map.groupBy(columns, ({ t }) => t)) {
      // Values are compared as text without trailing zeros, because the sink chooses its own column types.
      const values = own.map(({ c }) => `CASE WHEN "${c}" IS NOT NULL THEN concat("${c}") END AS "${c}"`)
      for (const row of await sql.query(quoted(`SELECT ${values.join()} FROM "${table}"`)))
        texts.push(`${table} ${JSON.stringify(row).replaceAll(/\.0+"|(\.\d*[1-9])0+"/g, '$1"')}`)
    }
    return texts.toSorted()
  }

  /** Returns the state and the message of a connector's task. */
  async function statusOf(name: string): Promise<string> {
    const { body } = await ask(worker, 'GET', `/connectors/${name}/status`)
    return JSON.stringify((body as { tasks: unknown }).tasks)
  }

  it.each(Object.entries(FRAMEWORKS))('the copy equals a database of %s', async (name, framework) => {
    const { creation, changes } = framework(either)
    await admin.query(`CREATE DATABASE ${name} ${either('OWNER reader', 'CHARACTER SET utf8mb4')}`)
    await admin.query(`CREATE DATABASE ${name}_copy`)
    await using source = await connect(kind, server, name)
    await using copy = await connect(kind, server, `${name}_copy`)
    await source.query(either('SET ROLE reader;', '') + quoted(creation))
    onTestFinished(async () => {
      for (const connector of [name, `${name}-copy`]) await ask(worker, 'DELETE', `/connectors/${connector}`)
    })
    await create(worker, name, {
      ...connectionSettings(server),
      'connector.class': kind,
      'topic.prefix': name,
      'database.user': 'reader',
      'database.password': 'secret',
      ...(kind === 'postgres' ? { 'database.dbname': name, 'slot.name': name } : { 'database.include.list': name }),
    })
    const tables = new Set((await rowsIn(source, source)).map((row) => row.split(' ', 1).join()))
    const topics = async (): Promise<readonly string[]> =>
      (await cluster.client.admin.listTopics()).flatMap((topic) => (topic.name.startsWith(name) ? topic.name : []))
    await expect.poll(topics, PATIENCE).toHaveLength(tables.size)
    await create(worker, `${name}-copy`, {
      'connector.class': 'jdbc-sink',
      'topics.regex': `${name}[.].*`,
      'connection.url': urlOf(either('postgresql', kind), {
        ...server,
        settings: { ...server.settings, DATABASE: `${name}_copy` },
      }),
      'table.name.format': '${source.table}',
      'auto.create': 'true',
      'auto.evolve': 'true',
    })
    const state = async (): Promise<unknown> => ({
      rows: await rowsIn(copy, source).catch(String),
      problems: [await statusOf(name), await statusOf(`${name}-copy`)].filter((text) =>
        /FAILED|warning|repairing/.test(text),
      ),
    })
    for (const change of ['SELECT 1', ...changes]) {
      await source.query(quoted(change))
      await expect
        .poll(state, { ...PATIENCE, message: change })
        .toEqual({ rows: await rowsIn(source, source), problems: [] })
    }

    // Only the join table of Rails has no key. The other topics keep each key, so that a repair can delete it.
    for (const topic of await topics()) {
      const policy = (await cluster.client.admin.topicConfigs(topic)).find((entry) => entry.name === 'cleanup.policy')
      expect([topic, policy?.value]).toEqual([topic, topic.endsWith('.posts_tags') ? 'delete' : 'compact'])
    }
  })
})
