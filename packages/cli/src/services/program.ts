import { readFileSync, writeFileSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { Worker } from 'node:worker_threads'
import { basicWorld } from '@millrace/runtime/basic-world'
import { Channel, type ChannelMessage, NODE_SERVICES, runServices } from '@millrace/server/services'
import { fitInto } from '../memory.ts'
import type { ServiceProcessOptions } from './launch.ts'
import { readMessages } from './message-pipe.ts'

/** The delay after which the services are assumed to have loaded their code. */
const LOADED_AFTER_MS = 2_000

/**
 * A watchdog that kills this process if it exceeds its memory limit or its parent dies. It runs on its own thread,
 * because the main thread may be stuck.
 */
const GUARD = `
  const { maxRssBytes, parent } = process.getBuiltinModule('node:worker_threads').workerData
  setInterval(() => {
    const isFull = process.memoryUsage.rss() > maxRssBytes
    if (isFull && process.ppid === parent) process.getBuiltinModule('node:fs').writeSync(2, 'out of memory')
    if (isFull || process.ppid !== parent) process.kill(process.pid, 'SIGKILL')
  }, 100)`

/** The main function of the process that runs the console and the schema registry for its parent. */
export function runServiceProcess(): void {
  if (!process.connected) return
  const { limitBytes, users, maxRssBytes } = JSON.parse(
    process.env['SERVICE_PROCESS_OPTIONS'] ?? '',
  ) as ServiceProcessOptions
  fitInto(limitBytes, users)
  raiseOomScore()
  new Worker(GUARD, { eval: true, workerData: { maxRssBytes, parent: process.ppid }, execArgv: [], env: {} }).unref()
  // Ignore signals. A terminal or systemd sends them to all processes, but the node decides when its services stop.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK']) process.on(signal, () => {})
  process.on('disconnect', () => process.exit())
  // Flush the compile cache explicitly. Node writes it on exit, but this process is usually killed.
  setTimeout(flushCompileCache, LOADED_AFTER_MS)
  const channel = new Channel((message) => void process.send?.(message, () => {}))
  runServices(channel, basicWorld(), {
    ...NODE_SERVICES,
    'development console': async (...args) => (await import('./dev-console.ts')).startDevConsole(...args),
  })
  readMessages(process.stdin, (message) => channel.receive(message as ChannelMessage))
}

/**
 * Raises this process's OOM score. The OOM killer should pick SQL query processes first, then this process, and the
 * node last.
 */
function raiseOomScore(): void {
  try {
    const path = '/proc/self/oom_score_adj'
    writeFileSync(path, String(Math.min(1000, Math.max(0, Number(readFileSync(path, 'utf8'))) + 600)))
  } catch {
    // Only Linux has this file.
  }
}
