// Tests the example in docs/connect/index.md, with its table and connectors. It uses local servers instead of the
// containers in deploy/connect.yaml.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { HAS_SERVERS, startServer, type TestServer } from '@millrace/test-servers'
import { freePorts } from '@millrace/testing'
import { Client } from 'pg'
import { expect, it } from 'vitest'
import { freePort } from '../test/dev-ports.ts'
import { until } from '../../node/testing/test/eventually.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))
const ROWS = 10

async function connect({ settings }: TestServer, database: string): Promise<Client> {
  const { HOST: host = '', PORT: port, USER: user = '', PASSWORD: password = '' } = settings
  const client = new Client({ host, port: Number(port), user, password, database })
  await client.connect()
  return client
}

/**
 * Runs the file that creates the databases, as `psql` does. Returns a connection to the database of the last
 * `\connect`.
 */
async function runSql(postgres: TestServer, file: string): Promise<Client> {
  let client = await connect(postgres, postgres.settings['DATABASE'] ?? '')
  for (const statement of readFileSync(join(root, file), 'utf8').split(/;|(?<=\\connect \w+)\n/)) {
    const database = /\\connect (\w+)/.exec(statement)?.[1]
    if (database === undefined) await client.query(statement)
    else {
      await client.end()
      client = await connect(postgres, database)
    }
  }
  return client
}

/** Returns the example's connectors, reconfigured to use the test servers. */
function connectorsFor({ settings }: TestServer, endpoint: string): readonly object[] {
  const { HOST: host = '', PORT: port = '', USER: user = '', PASSWORD: password = '' } = settings
  const servers: Readonly<Record<string, object>> = {
    shop: { 'database.hostname': host, 'database.port': port, 'database.user': user, 'database.password': password },
    copy: {
      'connection.url': `jdbc:postgresql://${host}:${port}/copy`,
      'connection.user': user,
      'connection.password': password,
    },
    search: { 'connection.url': endpoint },
  }
  const connectors = JSON.parse(readFileSync(join(root, 'deploy/connectors.json'), 'utf8')) as readonly {
    readonly name: string
    readonly config: object
  }[]
  return connectors.map(({ name, config }) => ({ name, config: { ...config, ...servers[name] } }))
}

it.skipIf(!HAS_SERVERS)('copies each row into another database and into an index', async () => {
  await using stack = new AsyncDisposableStack()
  const directory = mkdtempSync(join(tmpdir(), 'millrace-first-example-'))
  stack.defer(() => rmSync(directory, { recursive: true }))
  const [postgres, opensearch] = await Promise.all([startServer('postgres'), startServer('opensearch')])
  stack.use(postgres)
  stack.use(opensearch)
  const endpoint = opensearch.settings['ENDPOINT'] as string
  const shop = await runSql(postgres, 'deploy/shop.sql')
  stack.defer(() => shop.end())
  writeFileSync(join(directory, 'connectors.json'), JSON.stringify(connectorsFor(postgres, endpoint)))

  const port = await freePort()
  const [restPort] = await freePorts(1)
  const args = [
    'dev',
    '--json',
    '--port',
    port,
    '--connect',
    restPort,
    '--connectors',
    join(directory, 'connectors.json'),
  ]
  const dev = spawn(process.execPath, ['packages/cli/src/main.js', ...args.map(String)], {
    cwd: root,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  stack.defer(async () => {
    dev.kill()
    if (dev.exitCode === null) await once(dev, 'exit')
  })
  const ended = once(dev, 'exit').then(([code]) => {
    throw new Error(`millrace dev ended with exit code ${code}`)
  })
  await Promise.race([once(createInterface(dev.stdout), 'line'), ended])

  const copy = await connect(postgres, 'copy')
  stack.defer(() => copy.end())
  const inCopy = (id: number) => async (): Promise<boolean> =>
    copy.query('select from orders where id = $1', [id]).then(
      ({ rowCount }) => rowCount === 1,
      () => false,
    )
  const inIndex = (id: number) => async (): Promise<boolean> => (await fetch(`${endpoint}/orders/_doc/${id}`)).ok
  // Wait for the table's initial row to be copied.
  await Promise.all([until(inCopy(1)), until(inIndex(1))])
  for (let row = 1; row <= ROWS; row++) {
    const { rows } = await shop.query<{ id: number }>(
      "insert into orders (item, price) values ('pen', 12.50) returning id",
    )
    const { id } = rows[0] as { id: number }
    await Promise.all([until(inCopy(id)), until(inIndex(id))])
  }
  const { _source: document } = (await (await fetch(`${endpoint}/orders/_doc/1`)).json()) as { _source: object }
  expect(document).toMatchObject({
    id: 1,
    item: 'pencil',
    price: 0.95,
    note: null,
    ordered_at: expect.stringMatching(/^\d{4}-.*Z$/),
  })
  expect((await copy.query('select note from orders where id = 1')).rows).toEqual([{ note: null }])

  await shop.query('delete from orders')
  await until(async () => (await copy.query('select from orders')).rowCount === 0)
  await until(async () => !(await inIndex(ROWS)()))
})
