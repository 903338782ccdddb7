import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Client, createClient } from '@millrace/client'
import { schemaRegistry, type SchemaType } from '@millrace/registry'
import { freePorts } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { CLI, watchOutput } from '../cli-process.ts'

const WAIT = { timeout: 90_000, interval: 200 }
vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 })

const [kafka = '', peer, http, registry] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`)
let directory: string
let node: ChildProcessWithoutNullStreams
let client: Client
/** The node's child processes before its first check. */
let services: readonly string[]

async function get(url: string): Promise<string> {
  return (await fetch(`http://${url}`).catch(() => null))?.text() ?? ''
}

function children(): readonly string[] {
  return readFileSync(`/proc/${node.pid}/task/${node.pid}/children`, 'utf8').match(/\d+/g) ?? []
}

/** A process that has exited has no executable, even if nobody has collected its status. */
function isRunning(pid: string): boolean {
  return existsSync(`/proc/${pid}/exe`)
}

/** Creates a topic that validates payloads, and returns the prefix of its schema. */
async function createTopic(name: string, type: SchemaType, schema: string): Promise<Buffer> {
  const configs = { 'confluent.value.schema.validation': 'true', 'schema.validation.level': 'payload' }
  await client.admin.createTopic({ name, partitions: 1, configs })
  const format = schemaRegistry({ url: `http://${registry}` }).jsonText({ type, schema })
  await format.prepareEncode?.('', { topic: name, part: 'value' })
  return Buffer.from(format.encode('{}', { topic: name, part: 'value' })).subarray(0, 5)
}

async function start(...more: readonly string[]): Promise<void> {
  directory = mkdtempSync(join(tmpdir(), 'millrace-validation-'))
  const settings = `process.roles=broker,controller
    node.id=1
    controller.quorum.voters=1@${peer}
    listeners=PLAINTEXT://${kafka},CONTROLLER://${peer}
    controller.listener.names=CONTROLLER
    log.dirs=${join(directory, 'data')}
    transaction.state.log.replication.factor=1
    transaction.state.log.min.isr=1
    transaction.state.log.num.partitions=1
    http.listener=${http}`
  writeFileSync(join(directory, 'node.properties'), [settings, ...more].join('\n'))
  node = spawn(process.execPath, [CLI, 'server', '--config', 'node.properties', '--memory', '384MiB'], {
    cwd: directory,
  })
  watchOutput(node)
  await vi.waitUntil(() => get(more.length === 0 ? `${http}/livez` : `${registry}/`), WAIT)
  services = children()
  client = createClient({ bootstrap: [kafka] })
}

async function stop(): Promise<void> {
  if (node.kill('SIGKILL')) await once(node, 'exit')
  await client.close({ timeoutMs: 0 })
  rmSync(directory, { recursive: true, force: true })
}

describe.runIf(process.platform === 'linux')('a node without a registry or a console', () => {
  beforeAll(() => start())
  afterAll(stop)

  test('starts a process for its first check, too', async () => {
    const configs = { 'confluent.value.schema.validation': 'true' }
    await client.admin.createTopic({ name: 'orders', partitions: 1, configs })
    expect(children()).toEqual([])
    await using producer = client.producer()
    await expect(producer.send({ topic: 'orders', value: '\0\0\0\0\u0001{}' })).rejects.toThrow(/schema/)
    expect(children()).toHaveLength(1)
  })
})

describe.runIf(process.platform === 'linux')('the validation process of a small node', () => {
  beforeAll(() => start(`schema.registry.listener=${registry}`))
  afterAll(stop)

  test('is replaced when it is killed, and its producers lose, repeat and reorder nothing', async () => {
    const value = Buffer.concat([await createTopic('orders', 'JSON', '{}'), Buffer.from('{}')])
    const others = children()
    await using producer = client.producer({ lingerMs: 0 })
    await producer.send({ topic: 'orders', value })
    const pid = Number(children().find((child) => !others.includes(child)))
    process.kill(pid, 'SIGSTOP')
    const sent = []
    for (let at = 0; at < 20; at++) {
      sent.push(producer.send({ topic: 'orders', value }))
      await get(`${http}/livez`)
    }
    process.kill(pid, 'SIGKILL')
    expect((await Promise.all(sent)).map(({ offset }) => offset)).toEqual(sent.map((_, at) => at + 1))
    const metrics = await get(`${http}/metrics`)
    expect(metrics).toContain('millrace_schema_validation_restarts_total{reason="crashed"} 1')
    // The batches have waited for the new process, so no producer had to retry.
    expect(metrics).not.toMatch(/outcome="unchecked"} [1-9]/)
  })

  test('checks the largest batches that the broker accepts, and keeps running', async () => {
    const value = Buffer.concat([await createTopic('logs', 'JSON', '{}'), Buffer.from(`"${'a'.repeat(100_000)}"`)])
    const before = children()
    const bytes = 64 << 20
    const sizes = { batchBytes: bytes, maxBatchBytes: bytes, maxRequestBytes: 2 * bytes, bufferBytes: 4 * bytes }
    await using producer = client.producer({ ...sizes, compression: 'zstd', lingerMs: 500 })
    const records = Array.from({ length: 660 }, () => ({ topic: 'logs', value }))
    for (let round = 0; round < 6; round++) await producer.sendAll(records)
    expect(children()).toEqual(before)
  })

  test('refuses records that would decode to more than its memory, and keeps running', async () => {
    const fields = Array.from({ length: 300 }, (_, at) => `repeated int32 f${at} = ${at + 1};`).join(' ')
    const schema = `syntax = "proto3"; message List { repeated Wide items = 1; } message Wide { ${fields} }`
    const empties = Buffer.alloc(900_000, Buffer.of(0x0a, 0))
    const wide = Buffer.concat([await createTopic('wide', 'PROTOBUF', schema), Buffer.of(0), empties])
    const list = Buffer.concat([await createTopic('list', 'JSON', '{}'), Buffer.from(`[${'{},'.repeat(5e6)}{}]`)])
    await using producer = client.producer({ compression: 'zstd', maxBatchBytes: 32 << 20, bufferBytes: 64 << 20 })
    await expect(producer.send({ topic: 'wide', value: wide })).rejects.toThrow('too much memory to decode')
    await expect(producer.send({ topic: 'list', value: list })).rejects.toThrow('too large to decode')
    // On a busy machine, one attempt can get enough CPU time to fill the heap, and the validation process is replaced.
    expect(children()).toEqual(expect.arrayContaining([...services]))
    const value = Buffer.concat([wide.subarray(0, 6), empties.subarray(0, 2)])
    expect(await producer.send({ topic: 'wide', value })).toMatchObject({ offset: 0 })
  })

  test('ends with its node', async () => {
    const pids = children()
    node.kill('SIGTERM')
    expect(await once(node, 'exit')).toEqual([0, null])
    await vi.waitUntil(() => !pids.some(isRunning), WAIT)
  })
})
