import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createTestCluster, freePorts, text, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ended, startProcess } from '../cli-process.ts'
import { jsonLines, propertiesFile, run } from '../command.ts'
import { freePort, ONLY_NODES } from '../dev-ports.ts'

const directory = mkdtempSync(join(tmpdir(), 'millrace-connector-'))
let cluster: TestCluster
let url = ''
let worker: ReturnType<typeof startProcess>
let log = ''

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, properties: { 'auto.create.topics.enable': 'true' } })
  const [port] = await freePorts(1)
  url = `http://127.0.0.1:${port}`
  const settings = [
    'group.id=command-line',
    `listeners=${url}`,
    ...['config', 'offset', 'status'].flatMap((kind) => [
      `${kind}.storage.topic=command-line-${kind}`,
      `${kind}.storage.replication.factor=1`,
    ]),
    'value.converter=org.apache.kafka.connect.storage.StringConverter',
    'connect.protocol=sessioned',
  ]
  writeFileSync(join(directory, 'worker.properties'), settings.join('\n'))
  const login = await cluster.addApplication({
    kind: 'connector',
    group: 'command-line',
    name: '*',
    topics: ['*'],
    outputs: ['*'],
  })
  const files = ['--config', join(directory, 'worker.properties'), '--command-config', propertiesFile(login)]
  worker = startProcess('connect', ...files)
  worker.stdout.on('data', (chunk: Buffer) => (log += chunk.toString()))
  while (!log.includes('worker ready')) await once(worker.stdout, 'data')
})
afterAll(async () => {
  worker.kill('SIGKILL')
  await cluster.close()
  rmSync(directory, { recursive: true })
})

const connector = (...args: string[]) => run(['connector', ...args, '--url', url])

describe('millrace connector', () => {
  it('logs in as the user in --url', async () => {
    const seen: unknown[] = []
    await using server = createServer(({ url: path, headers }, response) => {
      seen.push([path, headers.authorization])
      response.end('{}')
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const { port } = server.address() as AddressInfo
    for (const password of ['p%3Aw', '100%', '5%of%C3%A9'])
      expect(await run(['connector', 'list', '--url', `http://ada:${password}@127.0.0.1:${port}`])).toMatchObject({
        code: 0,
      })
    expect(seen).toEqual(
      ['ada:p:w', 'ada:100%', 'ada:5%ofé'].map((login) => [
        '/connectors?expand=status',
        `Basic ${Buffer.from(login).toString('base64')}`,
      ]),
    )
  })

  it('logs in as the user in --command-config, but only when the worker asks for it', async () => {
    const seen: unknown[] = []
    await using server = createServer(({ headers: { authorization } }, response) => {
      seen.push(authorization)
      response.writeHead(authorization === undefined ? 401 : 200).end('{}')
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const file = join(directory, 'ada.properties')
    const module = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="ada" password="p:w";'
    writeFileSync(file, `security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config=${module}\n`)
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
    expect(await run(['connector', 'list', '--url', address, '--command-config', file])).toMatchObject({ code: 0 })
    expect(seen).toEqual([undefined, `Basic ${btoa('ada:p:w')}`])
  })

  it('creates, shows, pauses, resumes and deletes a connector', async () => {
    const file = join(directory, 'notes.txt')
    writeFileSync(file, 'first\n')
    const settings = ['connector.class=file-source', `file=${file}`, 'topic=notes'].flatMap((setting) => [
      '--set',
      setting,
    ])
    expect(await connector('create', 'notes', ...settings)).toMatchObject({ code: 0, stderr: '' })
    await expect.poll(async () => (await connector('list')).stdout).toMatch(/^notes +source +RUNNING +1\/1/m)
    expect(await cluster.records('notes', { count: 1, value: text })).toMatchObject([{ value: 'first' }])
    expect((await connector('status', 'notes')).stdout).toMatch(/^notes \(source\): RUNNING\n/)
    await connector('pause', 'notes')
    await expect
      .poll(async () => jsonLines(await connector('status', 'notes', '--json')))
      .toMatchObject([{ connector: { state: 'PAUSED' } }])
    await connector('resume', 'notes')
    await connector('delete', '--yes', 'notes')
    await expect.poll(async () => (await connector('list')).stderr).toBe('There are no connectors.\n')
  })

  it('shows the error of a failed task, and exits with 1', async () => {
    const settings = ['connector.class=file-sink', `file=${directory}/no/such/folder`, 'topics=notes'].flatMap(
      (setting) => ['--set', setting],
    )
    await connector('create', 'broken', ...settings)
    await expect.poll(async () => (await connector('list')).stdout).toMatch(/^broken .*no such file or directory/m)
    const { code, stdout } = await connector('status', 'broken')
    expect(stdout).toMatch(/Task 0 has failed:\n.*no such file or directory/)
    expect(code).toBe(1)
  })

  it('accepts files with lists, and the connector files of millrace dev', async () => {
    const file = join(directory, 'sink.json')
    const config = { 'connector.class': 'file-sink', file: join(directory, 'out.txt'), topics: ['orders', 'payments'] }
    const create = (content: unknown) => {
      writeFileSync(file, JSON.stringify(content))
      return connector('create', 'sink', '--config', file)
    }
    for (const content of [config, { name: 'sink', config }, [{ name: 'sink', config }]]) {
      expect(await create(content)).toMatchObject({ code: 0, stderr: '' })
      const stored = (await (await fetch(`${url}/connectors/sink/config`)).json()) as object
      expect(stored).toMatchObject({ topics: 'orders,payments' })
      await connector('delete', '--yes', 'sink')
    }
    expect((await create([{ name: 'other', config }])).stderr).toContain('has no connector sink, but other.')
    expect((await create({ ...config, topics: [['orders']] })).stderr).toContain('Use a comma-separated string')
  })

  it('takes a properties file, and prints what an update changes without secrets', async () => {
    const file = join(directory, 'sink.properties')
    writeFileSync(
      file,
      '\uFEFF# A sink\r\nconnector.class=file-sink\r\ntopics=quiet\r\ndb.password=secret\r\n',
      'utf16le',
    )
    expect(await connector('create', 'plain', '--config', file)).toMatchObject({ code: 0, stderr: '' })
    const { stdout } = await connector('create', 'plain', '--config', file, '--set', 'topics=calm', '--set', 'pin=1234')
    expect(stdout.split('\n').slice(1, -1)).toEqual(['  topics: was quiet, is now calm', '  pin: has a new value'])
    writeFileSync(file, 'connector.class="file-sink"')
    expect((await connector('create', 'plain', '--config', file)).stderr).toContain(':1: the quotation marks')
    await connector('delete', '--yes', 'plain')
  })

  it('says what is wrong with a configuration, and that no worker answers', async () => {
    expect(await connector('create', 'bad', '--set', 'connector.class=file-source')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('Missing required configuration "file"'),
    })
    expect(await connector('create', 'bad')).toMatchObject({ code: 2 })
    expect(await connector('status', 'nothing')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('millrace connector list'),
    })
    const [port] = await freePorts(1)
    expect(await run(['connector', 'list', '--url', `127.0.0.1:${port}`])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('millrace dev --connect'),
    })
  })

  it('lists ineffective settings at startup, and exits with 0 on a signal', async () => {
    expect(log).toMatch(/connect\.protocol.*have no effect|have no effect.*connect\.protocol/)
    const over = ended(worker)
    worker.kill('SIGTERM')
    expect((await over).code).toBe(0)
  })
})

describe('millrace dev --connect', () => {
  it('runs a worker with the connectors from a file, and stops it with the cluster on Ctrl-C', async () => {
    const port = await freePort()
    const [rest] = await freePorts(1)
    const file = join(directory, 'connectors.json')
    const config = { 'connector.class': 'file-source', file: join(directory, 'none.txt'), topic: 'notes' }
    writeFileSync(file, JSON.stringify([{ name: 'first', config }]))
    const dev = startProcess(
      'dev',
      '--json',
      '--verbose',
      '--port',
      String(port),
      '--connect',
      String(rest),
      '--connectors',
      file,
      ...ONLY_NODES,
    )
    const [line] = (await once(dev.stdout, 'data')) as [Buffer]
    const ready = JSON.parse(line.toString()) as { readonly connect: string }
    expect(ready.connect).toBe(`http://127.0.0.1:${rest}`)
    const list = async (): Promise<string> => (await run(['connector', 'list', '--url', ready.connect])).stdout
    await expect.poll(list).toMatch(/^first /m)
    const plugins = await (await fetch(`${ready.connect}/connector-plugins`)).text()
    // The connector packages in this checkout are found without any configuration.
    for (const name of [
      'PostgresConnector',
      'MySqlConnector',
      'JdbcSinkConnector',
      'S3SinkConnector',
      'ElasticsearchSinkConnector',
    ])
      expect(plugins).toContain(`.${name}"`)
    const over = ended(dev)
    dev.kill('SIGINT')
    expect((await over).code).toBe(0)
  })
})
