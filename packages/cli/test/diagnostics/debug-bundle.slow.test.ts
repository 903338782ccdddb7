import { execFileSync } from 'node:child_process'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { createClient } from '@millrace/client'
import { createTestCluster, type TestLogin } from '@millrace/testing'
import { afterAll, expect, it } from 'vitest'
import { addFindings } from '../../src/bundle/cluster-files.ts'
import { BundleContents } from '../../src/bundle/contents.ts'
import { addListedMetrics } from '../../src/bundle/node-files.ts'
import { temporaryFiles } from '../apply/fixtures.ts'
import { connectTo, jsonLines, run } from '../command.ts'

const LONG = { timeout: 180_000 }
const file = join(temporaryFiles().directory, 'bundle.tar.gz')
const cluster = await createTestCluster({
  nodes: 3,
  users: { oncall: 'hunter1', app: 'hunter2' },
  acls: [],
  tieredStorage: true,
  topics: { orders: {} },
  properties: { 'log.level': 'debug' },
})
afterAll(() => cluster.close())
await run(['acl', 'add', '--user', 'oncall', '--cluster', '--allow', 'describe,alter-configs', ...connectTo(cluster)])
const oncall = cluster.login('oncall')

const take = (login: TestLogin, profile = '0') =>
  run(['debug', 'bundle', '-o', file, '--profile', profile, '--json', ...connectTo(login)])
const tar = (...args: string[]): string => execFileSync('tar', args, { encoding: 'utf8', maxBuffer: 2 ** 28 })
const read = (path: string): string => tar('-xzOf', file, `${tar('-tzf', file).split('/')[0]}/${path}`)

it('a user without the ACL gets no bundle and changes no level', LONG, async () => {
  const app = cluster.login('app')
  const denied = { code: 1, stderr: expect.stringContaining('--cluster --allow alter-configs') }
  expect(await take(app)).toMatchObject(denied)
  expect(existsSync(file)).toBe(false)
  expect(await run(['log', 'level', 'off', ...connectTo(app)])).toMatchObject(denied)
  await using client = createClient(app.connection)
  const change = { type: 'broker-logger', name: '1', changes: { root: 'OFF' } } as const
  await expect(client.admin.configs.alter([change])).rejects.toThrow('alter-configs')
  expect((await cluster.client.admin.nodes.logging(1)).levels).toMatchObject({ root: 'debug' })
})

it('a bundle has the data of each node, and no secret or record', LONG, async () => {
  await cluster.send('orders', [{ key: 'hunter3', value: 'hunter4' }])
  await cluster.client.admin.configs.alter([{ type: 'broker', changes: { 'plugin.pin': 'hunter5' } }])
  await using swapped = createClient({
    ...cluster.connection,
    sasl: { mechanism: 'PLAIN', username: 'hunter2', password: 'app' },
  })
  await expect(swapped.admin.listTopics()).rejects.toThrow(/authenticat/i)

  expect(jsonLines(await take(oncall, '200ms'))).toMatchObject([{ nodes: [1, 2, 3], missing: [] }])
  expect(statSync(file).mode & 0o777).toBe(0o600)
  expect(tar('-xzOf', file)).not.toMatch(/hunter|PRIVATE KEY/)
  expect(read('manifest.json')).toContain('plugin.pin')
  expect(read('manifest.json'), 'LABELS lacks the label of a new metric').not.toContain('these metrics')
  expect(read('findings.json')).toContain('All log directories have free space')
  for (const id of [1, 2, 3]) {
    expect(JSON.parse(read(`node-${id}/settings.json`))).toMatchObject({ static: { 'node.id': `${id}` } })
    expect(JSON.parse(read(`node-${id}/cpu.cpuprofile`)).samples.length).toBeGreaterThan(0)
    expect(read(`node-${id}/metrics-after-profile.txt`)).toContain('millrace_build_info{')
    expect(read(`node-${id}/log.jsonl`)).toContain(`report on node ${id}`)
    expect(read(`node-${id}/debug-log.jsonl`)).toContain('"api":"SaslAuthenticate"')
  }
})

it('a bundle to which no node contributes is written, but the command fails', LONG, async () => {
  const ended = await run(['debug', 'bundle', '-o', file, '--node', '9', ...connectTo(oncall)])
  expect(ended).toMatchObject({ code: 1, stderr: expect.stringContaining('Could not collect node 9') })
  expect(JSON.parse(read('manifest.json'))).toMatchObject({ nodes: [] })
})

it('two callers at once share a profile', LONG, async () => {
  const [one, other] = await Promise.all([1, 2].map(() => cluster.client.admin.nodes.profile(1, 2_000)))
  expect(one).toEqual(other)
})

it.each([
  { killed: 1, nodes: [2, 3] },
  { killed: 2, nodes: [3] },
])('a bundle names what is missing when only the nodes $nodes run', LONG, async ({ killed, nodes }) => {
  cluster.kill(killed)
  const ended = await take(oncall)
  const missing = expect.arrayContaining([{ what: `node ${killed}`, why: expect.any(String) }])
  expect(ended).toMatchObject({ code: 0, stderr: expect.stringContaining('Collected node 3') })
  expect(jsonLines(ended)).toMatchObject([{ nodes, missing }])
})

it('unlisted labels and checks are left out and named', () => {
  const bundle = new BundleContents()
  addListedMetrics(bundle, 'metrics.txt', 'up 1\nlag{group="a\\",b=\\"c"} 2\nretries{group="a",text="hunter"} 3\n')
  addFindings(bundle, [{ check: 'settings', severity: 'warning', message: 'hunter', fix: 'hunter' }])
  expect(bundle.files.get('metrics.txt')).toMatch(/\nup 1\nlag.* 2\n$/)
  expect(JSON.parse(bundle.files.get('findings.json') ?? '')).toEqual([{ check: 'settings', severity: 'warning' }])
  expect(JSON.stringify(bundle.leftOut)).toMatch(/metrics.txt: retries".*doctor: settings"/)
})
