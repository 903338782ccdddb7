// The console and the Connect worker, each in its own process.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { freePorts } from '@millrace/testing'
import { MAIN } from '../../harness/cluster/node-program.ts'
import { ScratchServer } from '../../harness/scratch-server.ts'
import type { Peer, Run, Suite, Trial } from './case.ts'
import { FIRST_ID, type Order, orderRecords, paymentRecords } from './orders.ts'
import { kcatConsuming, kcatProducing, kcatRead, keyedLines } from './peers.ts'
import { finished, linesOf, type Site } from './site.ts'

const JSON_HEADERS = { accept: 'application/json', 'content-type': 'application/json' }

async function request<T>(url: string, init: RequestInit = {}): Promise<T> {
  const response = await fetch(url, { headers: JSON_HEADERS, ...init })
  if (!response.ok) throw new Error(`${url}: ${await response.text()}`)
  return (await response.json()) as T
}

/** Starts a server of the CLI once for the suite, and returns its URL when `path` answers. */
function serve(
  site: Site,
  path: string,
  args: (address: string, directory: string) => readonly string[],
): Promise<string> {
  return site.shared(path, async () => {
    const [server, address] = [site.stack.use(new ScratchServer()), `127.0.0.1:${(await freePorts(1)).join()}`]
    const command = [process.execPath, MAIN, ...args(address, server.directory)]
    await server.start({ command, ready: () => request(`http://${address}${path}`).then(Boolean) })
    return `http://${address}`
  })
}

function startConsole(site: Site): Promise<string> {
  return serve(site, '/topics', (address) => [
    'console',
    '--bootstrap',
    site.bootstrap,
    '--listener',
    address,
    '--registry',
    site.registry,
  ])
}

const search: Run = async ({ site, n, timed }) => {
  const [url, topic] = [await startConsole(site), await site.topic(orderRecords(n))]
  await finished('the topic', () => request(`${url}/topics/${topic}`).then(Boolean))
  const address = `${url}/topics/${topic}?filter=${encodeURIComponent(`value.id = ${FIRST_ID}`)}`
  let page = { search: { isDone: false, readRecords: 0 }, found: [] }
  await timed(() => finished('the search', async () => (page = await request<typeof page>(address)).search.isDone))
  return page.found.length === 1 ? page.search.readRecords : 0
}

const PARSING: Peer = {
  name: 'kcat and JSON.parse',
  async run({ site, n, timed }) {
    const topic = await site.input(n)
    const isOrder = (line: string): boolean => (JSON.parse(line) as Order).id >= FIRST_ID
    return timed(async () => linesOf(await kcatRead(site, topic)).filter(isOrder).length)
  },
}

const PAGE_LOADS = 10

/** Runs `load` ten times for a topic of `n` partitions. */
async function loadPartitions({ site, n, timed }: Trial, load: (topic: string) => Promise<unknown>): Promise<string> {
  const topic = await site.shared(`partitions ${n}`, async () => {
    const name = site.name()
    await site.client.admin.createTopic({ name, partitions: n })
    await finished('the topic', () => load(name).then(Boolean))
    return name
  })
  await timed(async () => {
    for (let done = 0; done < PAGE_LOADS; done++) await load(topic)
  })
  return topic
}

const pages: Run = async (trial) => {
  const url = await startConsole(trial.site)
  const open = async (path: string): Promise<string> => {
    const response = await fetch(`${url}${path}`)
    if (!response.ok) throw new Error(`${path}: status ${response.status}`)
    return response.text()
  }
  const topic = await loadPartitions(trial, (name) =>
    Promise.all([`/topics/${name}`, `/topics/${name}/partitions`].map(open)),
  )
  return (await request<{ total: number }>(`${url}/topics/${topic}/partitions`)).total
}

const DESCRIBING: Peer = {
  name: 'the admin API',
  async run(trial) {
    const { admin } = trial.site.client
    const topic = await loadPartitions(trial, (name) =>
      Promise.all([
        admin.describeTopic(name),
        admin.topicOffsets(name, 'earliest'),
        admin.topicOffsets(name, 'latest'),
      ]),
    )
    return (await admin.describeTopic(topic)).partitions.length
  },
}

function startWorker(site: Site): Promise<string> {
  return serve(site, '/connectors', (address, directory) => {
    const topics = ['config', 'offset', 'status'].map(
      (name) => `${name}.storage.topic=${name}\n${name}.storage.replication.factor=1`,
    )
    const lines = [`bootstrap.servers=${site.bootstrap}`, 'group.id=connect', `listeners=http://${address}`, ...topics]
    writeFileSync(join(directory, 'worker.properties'), [...lines, 'offset.flush.interval.ms=200'].join('\n'))
    return ['connect', '--config', join(directory, 'worker.properties')]
  })
}

/** Runs a connector until `progress` has reached `n`. */
async function connect(
  { site, n, timed }: Trial,
  config: object,
  progress: (name: string) => Promise<number>,
): Promise<void> {
  const [url, name] = [`${await startWorker(site)}/connectors`, site.name()]
  await timed(async () => {
    await request(url, { method: 'POST', body: JSON.stringify({ name, config }) })
    await finished('the connector', async () => (await progress(name)) >= n)
  })
  await fetch(`${url}/${name}`, { method: 'DELETE' })
}

/** Creates a table of payments, lets `fill` write to it, and counts its rows. */
async function intoTable(
  { site, n }: Trial,
  fill: (file: string, topic: string, database: DatabaseSync) => Promise<void>,
): Promise<number> {
  const [file, topic] = [site.file(), await site.input(n, paymentRecords)]
  using database = new DatabaseSync(file, { timeout: 10_000 })
  database.exec(`create table ${topic} (id integer primary key, total real, status text, email text, city text)`)
  await fill(file, topic, database)
  return Number(database.prepare(`select count(*) n from ${topic}`).get()?.['n'])
}

function jdbcSink(mode: string): Run {
  return (trial) =>
    intoTable(trial, (file, topics) => {
      const table = {
        'connection.url': `jdbc:sqlite:${file}`,
        'insert.mode': mode,
        'pk.mode': 'record_value',
        'pk.fields': 'id',
      }
      const formats = {
        'key.converter': 'StringConverter',
        'value.converter': 'JsonConverter',
        'value.converter.schemas.enable': 'false',
      }
      return connect(trial, { 'connector.class': 'jdbc-sink', topics, ...table, ...formats }, (name) =>
        trial.site.committed(`connect-${name}`),
      )
    })
}

const SQLITE: Peer = {
  name: 'kcat and node:sqlite',
  run: (trial) =>
    intoTable(trial, (_, topic, database) =>
      trial.timed(async () => {
        const insert = database.prepare(`insert into ${topic} values (:id, :total, :status, :email, :city)`)
        database.exec('begin')
        for (const line of linesOf(await kcatRead(trial.site, topic))) insert.run(JSON.parse(line))
        database.exec('commit')
      }),
    ),
}

const STRINGS = { 'key.converter': 'StringConverter', 'value.converter': 'StringConverter' }

const fileSource: Run = async (trial) => {
  const [topic, file] = [await trial.site.topic(), keyedLines(trial)]
  await connect(trial, { 'connector.class': 'file-source', file, topic, ...STRINGS }, () => trial.site.end(topic))
  await finished('the commit', async () => (await trial.site.count(topic)) >= trial.n)
  return trial.site.count(topic)
}

const fileSink: Run = async (trial) => {
  const [topics, file] = [await trial.site.input(trial.n), trial.site.file()]
  await connect(trial, { 'connector.class': 'file-sink', file, topics, ...STRINGS }, (name) =>
    trial.site.committed(`connect-${name}`),
  )
  return linesOf(file).length
}

export const CONSOLE: Suite = {
  cases: [
    { name: 'console, search', via: 'HTTP', items: 5_000, run: search, peer: PARSING },
    { name: 'console, pages of a topic, by partitions', via: 'HTTP', items: 100, run: pages, peer: DESCRIBING },
  ],
}

export const CONNECTORS: Suite = {
  cases: [
    { name: 'JDBC sink, insert', via: 'HTTP', items: 6_000, run: jdbcSink('insert'), peer: SQLITE },
    { name: 'JDBC sink, upsert', via: 'HTTP', items: 6_000, run: jdbcSink('upsert'), peer: SQLITE },
    { name: 'file source', via: 'HTTP', items: 6_000, run: fileSource, peer: kcatProducing() },
    { name: 'file sink', via: 'HTTP', items: 10_000, run: fileSink, peer: kcatConsuming() },
  ],
}
