import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Client, createClient } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { freePorts } from '@millrace/testing'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { CLI, watchOutput } from '../cli-process.ts'

const WAIT = { timeout: 90_000, interval: 200 }
const NAME = 'Northern Timber and Hardware Trading Company Ltd.'
vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 })

const directory = mkdtempSync(join(tmpdir(), 'millrace-services-'))
const [kafka = '', peer, http, registry, pages] = (await freePorts(5)).map((port) => `127.0.0.1:${port}`)
let node: ChildProcessWithoutNullStreams
let log: () => string
let client: Client

async function get(url: string): Promise<string> {
  const response = await fetch(`http://${url}`, { headers: { accept: 'application/json' } }).catch(() => null)
  return response?.text() ?? ''
}

function inject(fault: string): number {
  const pid = Number(readFileSync(join(directory, 'pid'), 'utf8'))
  writeFileSync(join(directory, 'fault'), fault)
  process.kill(pid, 'SIGUSR2')
  return pid
}

beforeAll(async () => {
  const settings = `process.roles=broker,controller
    node.id=1
    controller.quorum.voters=1@${peer}
    listeners=PLAINTEXT://${kafka},CONTROLLER://${peer}
    controller.listener.names=CONTROLLER
    log.dirs=${join(directory, 'data')}
    transaction.state.log.replication.factor=1
    transaction.state.log.min.isr=1
    transaction.state.log.num.partitions=1
    http.listener=${http}
    schema.registry.listener=${registry}
    console.listener=${pages}`
  writeFileSync(join(directory, 'node.properties'), settings)
  const env = { ...process.env, NODE_OPTIONS: `--import ${new URL('faults.mjs', import.meta.url).href}` }
  const args = [CLI, 'server', '--config', 'node.properties', '--memory', '512MiB']
  node = spawn(process.execPath, args, { cwd: directory, env })
  log = watchOutput(node)
  await vi.waitUntil(() => get(`${registry}/`), WAIT)
  client = createClient({ bootstrap: [kafka] })
  await client.admin.createTopic({ name: 'customers', partitions: 1 })
  const schema = JSON.stringify({ properties: { name: { type: 'string', pattern: '^([A-Za-z]+ ?)*$' } } })
  await schemaRegistry({ url: `http://${registry}` }).admin.register('customers-value', { type: 'JSON', schema })
  await client.producer().send({ topic: 'customers', value: `\0\0\0\0\u0001{"name":"${NAME}"}` })
})

afterAll(async () => {
  node.kill('SIGKILL')
  await client.close({ timeoutMs: 0 })
  rmSync(directory, { recursive: true, force: true })
})

test('--memory limits the heap of the node to half of it', async () => {
  const limit = ['--max-old-space-size=256', '--print', 'v8.getHeapStatistics().heap_size_limit']
  const { stdout } = spawnSync(process.execPath, limit, { encoding: 'utf8' })
  expect(await get(`${http}/metrics`)).toContain(`nodejs_heap_size_limit_bytes ${stdout}`)
})

test('the console shows a record on which the pattern of its schema would backtrack for ever', async () => {
  await expect.poll(() => get(`${pages}/topics/customers`), WAIT).toContain(NAME)
  expect(await get(`${http}/metrics`)).toContain('millrace_service_process_restarts_total{reason="unresponsive"} 0')
})

test.each([
  ['spin', '{reason="unresponsive"} 1', 'did not respond for 10 s'],
  ['throw', '{reason="crashed"} 1', 'a planted exception'],
  ['heap', '{reason="out-of-memory"} 1', 'its heap limit is 170 MiB'],
  ['buffers', '{reason="out-of-memory"} 2', 'ran out of memory'],
])(
  'the broker outlives the fault "%s" of its services, and restarts and reports them',
  async (fault, sample, detail) => {
    inject(fault)
    await client.producer().send({ topic: 'customers', value: fault })
    await expect.poll(() => get(`${http}/metrics`), WAIT).toContain(`millrace_service_process_restarts_total${sample}`)
    await expect.poll(() => get(`${registry}/subjects`), WAIT).toBe('["customers-value"]')
    await expect.poll(() => get(`${pages}/topics/customers`), WAIT).toContain(NAME)
    expect(log()).toContain(detail)
  },
)

test('a service process that spins ends when its node is killed', async () => {
  const pid = inject('spin')
  await expect.poll(() => readFileSync(join(directory, 'fault'), 'utf8'), WAIT).toBe('spinning')
  node.kill('SIGKILL')
  const state = (): string => spawnSync('ps', ['-o', 'stat=', '-p', String(pid)], { encoding: 'utf8' }).stdout.trim()
  await expect.poll(state, WAIT).toMatch(/^(?:Z.*)?$/)
})
