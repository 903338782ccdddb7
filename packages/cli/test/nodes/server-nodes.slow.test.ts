import { clientConfig, createClient } from '@millrace/client'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { expect, it, onTestFinished } from 'vitest'
import { httpGet } from '../../src/http-access.ts'
import { ended, runProcess, startProcess } from '../cli-process.ts'
import { run } from '../command.ts'
import { freePort } from '../dev-ports.ts'

/** Poll infrequently, because each poll runs a command or `ps` and takes CPU time from the nodes. */
const SELDOM = { interval: 250 }

/** Writes a single-node properties file, with ports that leave room for a second node. */
async function settingsFile(directory: string): Promise<{ file: string; kafka: number; http: number }> {
  const kafka = await freePort(2, 100)
  const [controller, http] = [kafka + 10_000, kafka + 20_000]
  const file = join(directory, 'server.properties')
  const lines = [
    'process.roles=broker,controller',
    'node.id=1',
    `controller.quorum.voters=1@127.0.0.1:${controller}`,
    `listeners=PLAINTEXT://127.0.0.1:${kafka},CONTROLLER://127.0.0.1:${controller}`,
    'controller.listener.names=CONTROLLER',
    `http.listener=127.0.0.1:${http}`,
    `log.dirs=${join(directory, 'data')}`,
    // Disable the audit log, so that only the test's partitions exist.
    'changes.topic.enable=false',
  ]
  writeFileSync(file, lines.join('\n'))
  return { file, kafka, http }
}

/**
 * Returns a node's PID, or 0 if it is not running. The first node is recognized by having no `node.id` argument,
 * because it reads its ID from the properties file.
 */
function processOf(supervisor: number, isFirst: boolean): number {
  const all = execFileSync('ps', ['-A', '-o', 'pid=,ppid=,args='], { encoding: 'utf8' }).split('\n')
  const own = all.map((line) => line.trim().split(/\s+/)).filter(([, parent]) => parent === String(supervisor))
  return Number(own.find((parts) => !parts.some((part) => part.startsWith('node.id=')) === isFirst)?.[0] ?? 0)
}

it('runs two nodes, and loses nothing when one is killed and when all restart under load', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-cli-'))
  const { file, kafka, http } = await settingsFile(directory)
  const supervisor = startProcess('server', '--config', file, '--nodes', '2')
  onTestFinished(() => void supervisor.kill('SIGKILL'))
  const end = ended(supervisor)
  const isReady = async (): Promise<boolean> => (await run(['health', '--config', file])).code === 0
  await expect.poll(isReady, SELDOM).toBe(true)
  const added = await run(['quorum', 'add-controller', '1001', '-b', `127.0.0.1:${kafka}`])
  expect(added.stderr).toContain('Node 1001 is only a broker: its process.roles has no controller.\n')
  await using client = createClient({ bootstrap: [`127.0.0.1:${kafka}`] })
  await client.admin.createTopic({ name: 'orders', partitions: 4, replicationFactor: 2 })
  const producer = client.producer()
  const sent: Promise<unknown>[] = []
  using load = setInterval(() => sent.push(producer.send({ topic: 'orders', value: String(sent.length) })), 25)

  const processes = (): number[] => [true, false].map((isFirst) => processOf(supervisor.pid as number, isFirst))
  const areReplaced = (pids: readonly number[]) => (): boolean => {
    const now = processes()
    return now.every((pid, at) => pid > 0 && pid !== pids[at])
  }
  const [first = 0, second = 0] = processes()
  process.kill(second, 'SIGKILL')
  await expect.poll(areReplaced([0, second]), SELDOM).toBe(true)
  await expect.poll(isReady, SELDOM).toBe(true)
  expect(processes()[0]).toBe(first)
  const before = processes()
  supervisor.kill('SIGUSR2')
  await expect.poll(areReplaced(before), SELDOM).toBe(true)
  await expect.poll(isReady, SELDOM).toBe(true)

  load.close()
  await Promise.all(sent)
  const values = new Set<string>()
  for await (const { value } of client.consumer({ assign: [{ topic: 'orders' }], until: 'end' }))
    values.add(Buffer.from(value ?? []).toString())
  expect(values.size).toBe(sent.length)
  const metrics = await (await fetch(`http://127.0.0.1:${http}/metrics`)).text()
  expect(metrics).toMatch(
    /^millrace_broker_replicas\{node="1",state="serving"\} 4$[^#]*\{node="1001",state="serving"\} 4$/m,
  )
  supervisor.kill('SIGTERM')
  expect((await end).code).toBe(0)
  // Without --nodes, the partitions of the second node would be offline.
  const alone = await runProcess(['server', '--config', file])
  expect(alone).toMatchObject({ code: 1, stderr: expect.stringContaining('Start all of them with --nodes 2.') })
  rmSync(directory, { recursive: true })
})

it('secures both nodes and their combined HTTP endpoint as the file specifies', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-cli-'))
  const port = await freePort(2, 100)
  const http = port + 20_000
  const init = ['security', 'init', directory, '--nodes', '1', '--port', String(port)]
  expect(await run(init)).toMatchObject({ code: 0 })
  const file = join(directory, 'node-1.properties')
  const ca = readFileSync(join(directory, 'authority.pem'), 'utf8')
  const supervisor = startProcess('server', '--config', file, '--nodes', '2')
  onTestFinished(() => void supervisor.kill('SIGKILL'))
  const end = ended(supervisor)
  const isReady = async (): Promise<boolean> => (await run(['health', '--config', file])).code === 0
  await expect.poll(isReady, SELDOM).toBe(true)

  const settings = await clientConfig(join(directory, 'admin.properties'))
  await using admin = createClient({ ...settings, bootstrap: [`127.0.0.1:${port}`] })
  await admin.admin.waitForBrokers(2)
  await admin.admin.createTopic({ name: 'orders', partitions: 2, replicationFactor: 2 })
  await admin.producer().send({ topic: 'orders', value: 'order 1' })
  const { partitions } = await admin.admin.describeTopic('orders')
  expect(partitions.map(({ isr }) => isr.toSorted((a, b) => a - b))).toEqual([
    [1, 1001],
    [1, 1001],
  ])

  await admin.admin.scram.set([{ user: 'bob', mechanism: 'SCRAM-SHA-512', password: 'bob-secret' }])
  const sasl = { mechanism: 'SCRAM-SHA-512', username: 'bob', password: 'bob-secret' } as const
  await using bob = createClient({ ...settings, bootstrap: [`127.0.0.1:${port + 100}`], sasl })
  await expect(bob.producer().send({ topic: 'orders', value: 'x' })).rejects.toThrow(/authoriz/i)
  await using nobody = createClient({
    ...settings,
    bootstrap: [`127.0.0.1:${port + 100}`],
    sasl: { ...sasl, password: '?' },
  })
  await expect(nobody.admin.describeCluster()).rejects.toThrow(/bob/)

  const [, password = ''] = /password="([^"]+)"/.exec(readFileSync(join(directory, 'admin.properties'), 'utf8')) ?? []
  const get = async (path: string, login = ''): Promise<{ status: number; body: string }> => {
    const authorization = login === '' ? null : `Basic ${Buffer.from(login).toString('base64')}`
    return httpGet(`https://127.0.0.1:${http}${path}`, { tls: { ca }, authorization }, 10_000)
  }
  expect([(await get('/livez')).status, (await get('/readyz')).status]).toEqual([200, 200])
  for (const path of ['/', '/metrics', '/nowhere']) {
    expect([path, (await get(path)).status]).toEqual([path, 401])
    expect([path, (await get(path, 'bob:bob-secret')).status]).toEqual([path, 403])
  }
  const metrics = await get('/metrics', `admin:${password}`)
  expect(metrics.body).toMatch(/^millrace_broker_replicas\{node="1001",state="serving"\}/m)
  expect((await get('/', `admin:${password}`)).body).toContain(`https://127.0.0.1:${http + 200}`)

  const certificate = async (): Promise<string> => {
    const socket = connect({ host: '127.0.0.1', port: http, ca })
    await once(socket, 'secureConnect')
    const { fingerprint256 } = socket.getPeerCertificate()
    socket.destroy()
    return fingerprint256
  }
  const before = await certificate()
  expect(await run(init)).toMatchObject({ code: 0 })
  supervisor.kill('SIGUSR2')
  await expect.poll(() => certificate().catch(() => before), SELDOM).not.toBe(before)
  supervisor.kill('SIGTERM')
  expect((await end).code).toBe(0)
  rmSync(directory, { recursive: true })
})

it('ends with the error of a node that cannot start', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-cli-'))
  const { file } = await settingsFile(directory)
  writeFileSync(join(directory, 'data'), 'This is a file.')
  const { code, stderr } = await runProcess(['server', '--config', file, '--nodes', '2'])
  expect({ code, told: stderr.includes(join(directory, 'data')) }).toEqual({ code: 1, told: true })
  rmSync(directory, { recursive: true })
})
