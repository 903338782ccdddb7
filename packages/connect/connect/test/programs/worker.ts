// Runs a worker in a separate process that tests can kill, and prints its address when it is ready.
// Usage: node worker.ts PROPERTIES_AS_JSON
import { readWorkerConfig } from '../../src/settings/worker-config.ts'
import { startWorker } from '../../src/worker/worker.ts'
import { quickenHeartbeats } from '../heartbeats.ts'
import { LOG } from '../logs.ts'

const properties = JSON.parse(process.argv[2] ?? '{}') as Readonly<Record<string, string>>
const worker = await startWorker({ config: readWorkerConfig(properties).config, log: LOG })
quickenHeartbeats(worker)
process.stdout.write(`${worker.url}\n`)
