// A worker in a process of its own, which tests can kill: node worker.ts PROPERTIES, as JSON. Prints its address when it is ready.
import { readWorkerConfig } from '../../src/settings/worker-config.ts'
import { startWorker } from '../../src/worker/worker.ts'
import { quickenHeartbeats } from '../heartbeats.ts'
import { LOG } from '../logs.ts'

const properties = JSON.parse(process.argv[2] ?? '{}') as Readonly<Record<string, string>>
const worker = await startWorker({ config: readWorkerConfig(properties).config, log: LOG })
quickenHeartbeats(worker)
process.stdout.write(`${worker.url}\n`)
