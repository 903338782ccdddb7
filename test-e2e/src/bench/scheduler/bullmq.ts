import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePorts } from '@millrace/testing'
import { ensureInstalled, waitUntilReady } from '../../harness/every-column/installed-server.ts'
import { npmInstall } from '../../harness/npm-install.ts'
import type { DelayingSystem } from './system.ts'

const PACKAGES = ['bullmq@6.9.0', 'ioredis@5']
const PROJECT = join(import.meta.dirname, '../../../../.cache/bullmq')
const CONCURRENCY = 200

/** The part of BullMQ that is used here. */
interface BullMq {
  readonly Queue: new (
    name: string,
    options: object,
  ) => {
    addBulk(jobs: readonly object[]): Promise<unknown>
    close(): Promise<void>
  }
  readonly Worker: new (
    name: string,
    handle: (job: { readonly data: string }) => Promise<void>,
    options: object,
  ) => { close(force: boolean): Promise<void> }
}

/** Starts a single Redis server that syncs every write, and one BullMQ worker in this process. */
export async function startBullMq(): Promise<DelayingSystem> {
  const { Queue, Worker } = await loadBullMq()
  const bin = join(await ensureInstalled('redis-server'), 'bin')
  const directory = mkdtempSync(join(tmpdir(), 'millrace-redis-'))
  const [port = 0] = await freePorts(1)
  const settings = { bind: '127.0.0.1', port, dir: directory, save: '', appendonly: 'yes', appendfsync: 'always' }
  const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)])
  const redis = spawn(join(bin, 'redis-server'), flags, { stdio: 'ignore' })
  const exited = once(redis, 'exit')
  process.once('exit', () => redis.kill('SIGKILL'))
  const info = async (): Promise<string> =>
    (await promisify(execFile)(join(bin, 'redis-cli'), ['-h', settings.bind, '-p', String(port), 'info'])).stdout
  await waitUntilReady(redis, () => info().then(Boolean, () => false))
  const connection = { host: settings.bind, port }
  const queue = new Queue('reminders', { connection, defaultJobOptions: { removeOnComplete: true } })
  const worker = new Worker('reminders', async ({ data }) => system.onDelivery(data), {
    connection,
    concurrency: CONCURRENCY,
  })
  let scheduled = 0
  const system: DelayingSystem = {
    name: `BullMQ on Redis ${/redis_version:(\S+)/.exec(await info())?.[1]}`,
    onDelivery: () => undefined,
    async schedule(records) {
      const timestamp = Date.now()
      const jobs = records.map(({ value, dueMs }) => {
        const opts = { timestamp, delay: Math.max(1, dueMs - timestamp), jobId: `order-${scheduled++}` }
        return { name: 'reminder', data: value, opts }
      })
      await queue.addBulk(jobs)
    },
    memoryBytes: async () => Number(/used_memory:(\d+)/.exec(await info())?.[1]),
    async [Symbol.asyncDispose]() {
      await Promise.all([worker.close(true), queue.close()])
      redis.kill('SIGKILL')
      await exited
      rmSync(directory, { recursive: true, force: true })
    },
  }
  return system
}

async function loadBullMq(): Promise<BullMq> {
  if (!existsSync(join(PROJECT, 'node_modules/bullmq'))) {
    mkdirSync(PROJECT, { recursive: true })
    writeFileSync(join(PROJECT, 'package.json'), '{ "private": true }\n')
    await npmInstall(['--ignore-scripts', ...PACKAGES], { cwd: PROJECT })
  }
  return createRequire(join(PROJECT, 'package.json'))('bullmq') as BullMq
}
