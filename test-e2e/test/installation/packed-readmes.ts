// The part of `installation.test.ts` that runs the example in each installed README. It changes only addresses,
// credentials, and the intervals and sizes that would make a test slow.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { DatabaseSync } from 'node:sqlite'
import { promisify } from 'node:util'
import { type Client, createClient, text } from '@millrace/client'
import { HAS_SERVERS, startServer, type TestServer } from '@millrace/test-servers'
import { freePorts } from '@millrace/testing'
import { createConnection } from 'mysql2/promise'
import { Client as Postgres } from 'pg'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { S3Server } from '../../../packages/core/s3/test/s3-server.ts'
import { outerEnvironment, programOf, runProgram } from '../../../packages/node/testing/test/run-program.ts'
import { ROOT } from '../../../scripts/workspace.ts'

type Replacements = Readonly<Record<string, string | undefined>>

const POLL = { timeout: 240_000, interval: 200 }
const ORDERS = "CREATE TABLE orders (id integer NOT NULL PRIMARY KEY, name text); INSERT INTO orders VALUES (1, 'ada')"

/** Defines the tests. `installed` resolves with a project in which all tarballs are installed. */
export function testPackedReadmes(installed: () => Promise<string>, timeoutMs: number): void {
  const env: NodeJS.ProcessEnv = {
    ...outerEnvironment(),
    PATH: `${dirname(process.execPath)}${delimiter}${process.env['PATH']}`,
    AWS_ACCESS_KEY_ID: 'test',
    AWS_SECRET_ACCESS_KEY: 'testtest',
  }
  const resources = new AsyncDisposableStack()
  let project: string
  let cwd: string
  let addresses: { readonly local: string; readonly registry: string }
  let client: Client

  /** Starts a Node program that runs until it is disposed of. */
  function start(args: readonly string[]) {
    const child = spawn(process.execPath, args, { cwd, env, stdio: ['ignore', 'pipe', 'inherit'] })
    const ended = once(child, 'exit')
    const firstLine = Promise.race([once(createInterface(child.stdout), 'line'), ended]).then(([line]) => String(line))
    const stop = async (): Promise<void> => {
      child.kill()
      await ended
    }
    return { firstLine, [Symbol.asyncDispose]: stop }
  }

  async function shell(commands: string): Promise<string> {
    return (await promisify(execFile)('sh', ['-ec', commands], { cwd, env })).stdout
  }

  /** The code blocks of the section "Example". */
  function example(name: string, replacements: Replacements = {}): [string, ...string[]] {
    const readme = readFileSync(join(project, 'node_modules', name, 'README.md'), 'utf8')
    let section = readme.split(/^## /m).find((part) => part.startsWith('Example\n')) ?? ''
    for (const [written, actual] of Object.entries(replacements)) {
      expect(section).toContain(written)
      section = section.replaceAll(written, String(actual))
    }
    section = section
      .replaceAll('127.0.0.1:9092', addresses.local)
      .replaceAll('http://127.0.0.1:8081', addresses.registry)
    const [first, ...rest] = Array.from(section.matchAll(/^```\w+\n(.*?)^```$/gms), ([, code = '']) => code)
    if (first === undefined) throw new Error(`The README of ${name} has no example.`)
    return [first, ...rest]
  }

  async function createConnector(name: string, replacements?: Replacements): Promise<AsyncDisposable> {
    const [command] = example(name, replacements)
    await shell(command)
    const url = `${env['MILLRACE_CONNECT_URL']}/connectors/${/create (\S+)/.exec(command)?.[1]}`
    return { [Symbol.asyncDispose]: async () => void (await fetch(url, { method: 'DELETE' })) }
  }

  async function firstValue(topic: string): Promise<string | null> {
    await expect.poll(async () => (await client.admin.listTopics()).map(({ name }) => name), POLL).toContain(topic)
    const consumer = client.consumer({ assign: [{ topic }], value: text })
    for await (const { value } of consumer) return value
    return null
  }

  function login({ settings }: TestServer): Replacements {
    return { shop: settings['DATABASE'], reader: settings['USER'], secret: settings['PASSWORD'] }
  }

  beforeAll(async () => {
    project = await installed()
    cwd = join(project, 'readmes')
    mkdirSync(cwd)
    symlinkSync(join(project, 'node_modules/@millrace/kafkajs'), join(project, 'node_modules/kafkajs'))
    symlinkSync(realpathSync(join(ROOT, 'node_modules/vitest')), join(project, 'node_modules/vitest'))
    const [worker, registry] = await freePorts(2)
    const options = ['--json', '--no-console', '--port=0', `--registry-port=${registry}`, `--connect=${worker}`]
    const dev = resources.use(start([join(project, 'node_modules/.bin/millrace'), 'dev', ...options]))
    addresses = JSON.parse(await dev.firstLine) as typeof addresses
    Object.assign(env, { MILLRACE_BOOTSTRAP: addresses.local, MILLRACE_CONNECT_URL: `http://127.0.0.1:${worker}` })
    client = resources.use(createClient({ bootstrap: [addresses.local] }))
    await client.admin.createTopic({ name: 'visits' })
    await client.producer().send({ topic: 'visits', key: 'ada', value: '{"page":"home"}' })
  }, timeoutMs)

  afterAll(() => resources.disposeAsync())

  it('of millrace reads the record that it wrote', async () => {
    const [commands, output] = example('millrace')
    expect(await shell(commands)).toContain(output)
  })

  it.each(['client', 'registry', 'streams', 'connect', 'kafkajs'])('of %s prints what it says', async (name) => {
    const [program, output] = example(`@millrace/${name}`)
    writeFileSync(join(cwd, 'example.mjs'), program)
    expect(await shell('node example.mjs')).toBe(output)
  })

  it('of testing passes', async () => {
    for (const code of example('@millrace/testing', { 'nodes: 3': 'timeoutMs: 60_000, nodes: 3' }))
      writeFileSync(join(cwd, /^\/\/ (\S+)/.exec(code)?.[1] ?? ''), code)
    const vitest = [programOf('vitest', 'vitest.mjs'), 'run', '--testTimeout=120000', '--hookTimeout=120000']
    expect((await runProgram(cwd, vitest)).output).toMatch(/Tests\s+1 passed/)
  })

  it('of streams-s3 stores a snapshot', async () => {
    await using s3 = await S3Server.start()
    const replacements = { 'http://127.0.0.1:9000': s3.config['store.url'], 'my-state': 'test', '10m': '1s' }
    writeFileSync(join(cwd, 'worker.mjs'), example('@millrace/streams-s3', replacements)[0])
    await using _ = start(['worker.mjs'])
    await expect.poll(() => s3.keys.join(), POLL).toContain('visit-count')
  })

  it('of connect-s3 stores a record', async () => {
    await using s3 = await S3Server.start()
    const replacements = { 'size=10000': 'size=1', 'http://127.0.0.1:9000': s3.config['store.url'], 'my-lake': 'test' }
    await using _ = await createConnector('@millrace/connect-s3', replacements)
    await expect.poll(() => s3.keys.join(), POLL).toContain('topics/visits/')
  })

  it('of connect-jdbc reads a row', async () => {
    using database = new DatabaseSync(join(cwd, 'shop.db'))
    database.exec(ORDERS)
    await using _ = await createConnector('@millrace/connect-jdbc')
    expect(await firstValue('sqlite.orders')).toContain('ada')
  })

  it.skipIf(!HAS_SERVERS)('of connect-postgres captures a row', async () => {
    await using server = await startServer('postgres')
    const sql = new Postgres(server.settings['URL'])
    await sql.connect()
    await sql.query(ORDERS)
    await sql.end()
    await using _ = await createConnector('@millrace/connect-postgres', {
      ...login(server),
      5432: server.settings['PORT'],
    })
    expect(await firstValue('postgres.public.orders')).toContain('ada')
  })

  it.skipIf(!HAS_SERVERS)('of connect-mysql captures a row', async () => {
    await using server = await startServer('mysql')
    const sql = await createConnection({
      uri: String(server.settings['URL']),
      multipleStatements: true,
      allowPublicKeyRetrieval: true,
    })
    await sql.query(ORDERS)
    await sql.end()
    await using _ = await createConnector('@millrace/connect-mysql', {
      ...login(server),
      3306: server.settings['PORT'],
    })
    expect(await firstValue(`mysql.${server.settings['DATABASE']}.orders`)).toContain('ada')
  })

  it.skipIf(!HAS_SERVERS)('of connect-elasticsearch indexes a record', async () => {
    await using server = await startServer('opensearch')
    const url = server.settings['ENDPOINT']
    await using _ = await createConnector('@millrace/connect-elasticsearch', { 'http://127.0.0.1:9200': url })
    const document = async (): Promise<unknown> => (await fetch(`${url}/visits/_doc/ada`)).json()
    await expect.poll(document, POLL).toMatchObject({ _source: { page: 'home' } })
  })
}
