// Runs on Windows, in a project that has installed the package: `node steps.js PORT [STEP...]`. It prints a line for
// each step, and exits at the first failure.
import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, openSync, readdirSync, readFileSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { text as textOf } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, createClient, text } from '@millrace/client'
import { createTestCluster, freePorts } from '@millrace/testing'

const [port = '', ...chosen] = process.argv.slice(2)
const here = import.meta.dirname
const bootstrap = [`127.0.0.1:${port}`]
const RECORDS = 100
/** Names that Windows treats specially: device names, names that differ only in case, and a trailing dot. */
const ODD_NAMES = ['con', 'aux.x', 'NUL.1', 'Orders', 'orders', 'end.']

/** One invocation of the CLI. */
class Command {
  static readonly all: Command[] = []
  private readonly child: ChildProcess
  private readonly file = join(here, `command-${Command.all.push(this)}.txt`)
  readonly exitCode: Promise<unknown>

  constructor(...args: readonly string[]) {
    const output = openSync(this.file, 'w')
    const main = join(here, 'node_modules', 'millrace', 'dist', 'millrace.cjs')
    this.child = fork(main, args, { stdio: ['ignore', output, output, 'ipc'] })
    this.exitCode = once(this.child, 'exit').then(([code]: unknown[]) => code)
  }

  get output(): string {
    return readFileSync(this.file, 'utf8')
  }

  async printed(words: string): Promise<this> {
    while (!this.output.includes(words)) {
      assert.equal(this.child.exitCode, null, `it exited before it printed ${words}`)
      await sleep(100)
    }
    return this
  }

  async kill(): Promise<void> {
    this.child.kill('SIGKILL')
    await this.exitCode
  }

  async stop(): Promise<void> {
    this.child.send('shutdown')
    assert.equal(await this.exitCode, 0)
  }
}

function dev(...options: readonly string[]): Promise<Command> {
  return new Command('dev', '--json', '--port', port, '--no-registry', ...options).printed('"ready"')
}

async function withClient<T>(use: (client: Client) => Promise<T>, brokers = bootstrap): Promise<T> {
  const client = createClient({ bootstrap: brokers, retryTimeoutMs: 240_000 })
  try {
    return await use(client)
  } finally {
    await client.close()
  }
}

function values(topic: string, rounds: number): string[] {
  return Array.from({ length: rounds * RECORDS }, (_, at) => `${topic} ${at}`)
}

/** Resolves when the records of this round are acknowledged. The first round creates the topic. */
async function write(client: Client, topic: string, round = 1): Promise<void> {
  if (round === 1) await client.admin.createTopic({ name: topic, partitions: 1 })
  const records = values(topic, round).slice(-RECORDS)
  await client.producer().sendAll(records.map((value) => ({ topic, value })))
}

/** Checks that the topic has the records of all rounds, and no others. */
async function check(client: Client, topic: string, rounds = 1): Promise<void> {
  const read: unknown[] = []
  for await (const { value } of client.consumer({ assign: [{ topic }], value: text, until: 'end' })) read.push(value)
  assert.deepEqual(read, values(topic, rounds))
}

async function checkConsole(url: string, topic: string): Promise<void> {
  // Use `get`, because `fetch` sets a socket option that Wine rejects.
  const load = async (path: string): Promise<string> => {
    const [response] = (await once(get(url + path, { agent: false }), 'response')) as [IncomingMessage]
    return textOf(response)
  }
  let page = ''
  while (!(page = await load('/topics')).includes(topic)) await sleep(200)
  const assets = await Promise.all((page.match(/\/assets\/[^"]+/g) ?? []).map(load))
  assert.match(assets.join(), /@media[^]*addEventListener/)
}

function checkStoppedCleanly(directory: string): void {
  assert.ok(existsSync(join(directory, '.kafka_cleanshutdown')), `${directory} was closed`)
}

const STEPS: Readonly<Record<string, () => Promise<string>>> = {
  async memory() {
    const cluster = await dev('--no-console')
    await withClient(async (client) => {
      await write(client, 'orders')
      await check(client, 'orders')
    })
    const query = new Command('query', 'select count(*) as n from orders', '--csv', '-b', ...bootstrap)
    assert.equal(await query.exitCode, 0)
    assert.match(query.output, new RegExp(`^${RECORDS}\\r?$`, 'm'))
    await cluster.stop()
    return 'dev in memory serves a client and a query'
  },

  async data() {
    const directory = join(here, 'new data', 'table')
    const [consolePort] = await freePorts(1)
    const first = await dev('--data', directory, '--no-console')
    await withClient((client) => write(client, 'orders'))
    await first.kill()
    const second = await dev('--data', directory, '--console-port', String(consolePort))
    await withClient((client) => check(client, 'orders'))
    await checkConsole(`http://127.0.0.1:${consolePort}`, 'orders')
    await second.stop()
    checkStoppedCleanly(join(directory, 'n1'))
    return `dev --data "${directory}" has all records after a kill, shows its console, and stops cleanly`
  },

  async names() {
    const options = ['--data', join(here, 'Jürgen'), '--no-console']
    const first = await dev(...options)
    await withClient(async (client) => {
      for (const topic of ODD_NAMES) await write(client, topic)
      await client.admin.deleteTopic('con')
      await write(client, 'con')
    })
    await first.kill()
    const second = await dev(...options)
    await withClient((client) => Promise.all(ODD_NAMES.map((topic) => check(client, topic))))
    await second.stop()
    return `the topics ${ODD_NAMES.join(' ')} keep their records, also one that was deleted and created again`
  },

  async 'three-nodes'() {
    const directory = join(here, 'three nodes')
    const options = ['--nodes', '3', '--data', directory, '--no-console']
    const first = await dev(...options)
    await withClient((client) => write(client, 'orders'))
    await first.kill()
    const second = await dev(...options)
    await withClient((client) => check(client, 'orders'))
    await second.stop()
    for (const node of ['n1', 'n2', 'n3']) checkStoppedCleanly(join(directory, node))
    return 'dev --nodes 3 has all records after a kill of all, and stops each node cleanly'
  },

  async failover() {
    const directory = join(here, 'failover')
    await (await dev('--nodes', '3', '--data', directory, '--no-console')).stop()
    const files = readdirSync(directory).filter((name) => name.endsWith('.properties'))
    const start = (file: string): Promise<Command> =>
      new Command('server', '--config', join(directory, file)).printed('node ready')
    const nodes = await Promise.all(files.map(start))
    const twin = new Command('server', '--config', join(directory, 'n1.properties'))
    assert.equal(await twin.exitCode, 1)
    assert.match(twin.output, /in use by another process/)
    await withClient(async (client) => {
      await write(client, 'orders')
      for (const [at, file] of files.entries()) {
        await Promise.all([write(client, 'orders', at + 2), nodes[at]?.kill()])
        nodes[at] = await start(file)
      }
      await check(client, 'orders', files.length + 1)
    })
    await Promise.all(nodes.map((node) => node.stop()))
    return 'three servers are killed in turn while records are written, and lose none; a folder is locked'
  },

  async 'test-cluster'() {
    const cluster = await createTestCluster({ nodes: 3 })
    await write(cluster.client, 'orders')
    cluster.kill(1)
    await check(cluster.client, 'orders')
    await cluster.close()
    return 'createTestCluster with three nodes survives a kill'
  },
}

try {
  console.log(`Node ${process.version} on ${process.platform}`)
  for (const name of chosen.length > 0 ? chosen : Object.keys(STEPS)) {
    const step = STEPS[name] ?? assert.fail(`There is no step ${name}.`)
    console.log(`ok  ${name.padEnd(14)}${await step()}`)
  }
} catch (error) {
  console.log('FAILED', error)
  for (const { output } of Command.all.slice(-4)) console.log(`--- a command printed:\n${output.slice(-3_000)}`)
  process.exit(1)
}
