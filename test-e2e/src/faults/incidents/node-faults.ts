// Injects faults into a node that preloads this file with `--import`. SIGUSR2 activates the fault named in the file
// `server.properties.fault`. The faults are simulated at the Node.js level, without changing Millrace's code. They need
// neither root nor CPU time.
import { subscribe } from 'node:diagnostics_channel'
import fs from 'node:fs'
import type { Duplex } from 'node:stream'

export type NodeFault = 'none' | 'disk' | 'network' | 'event-loop'

const DELAY_MS = 120
const NEVER_NOTIFIED = new Int32Array(new SharedArrayBuffer(4))
let fault: NodeFault = 'none'

/** Delays the calls of asynchronous methods during a fault. */
function delayCalls<T extends object>(owner: T, names: readonly (keyof T)[], during: NodeFault): void {
  for (const name of names) {
    const method = (owner[name] as (...args: unknown[]) => void).bind(owner)
    const delayed = (...args: unknown[]): void =>
      fault === during ? void setTimeout(method, DELAY_MS, ...args) : method(...args)
    Object.assign(owner, { [name]: delayed })
  }
}

function blockEachTurn(): void {
  if (fault !== 'event-loop') return
  Atomics.wait(NEVER_NOTIFIED, 0, 0, DELAY_MS / 2)
  setImmediate(blockEachTurn)
}

delayCalls(fs, ['writev', 'fdatasync'], 'disk')
// Delay writes on the HTTP/2 streams that this node opens. Replication streams are opened by the follower, so this
// delays the acknowledgements that the node sends as a follower.
subscribe('http2.client.stream.created', (message) =>
  delayCalls((message as { readonly stream: Duplex }).stream, ['_write', '_writev'], 'network'),
)
process.on('SIGUSR2', () => {
  const file = `${process.argv[process.argv.indexOf('--config') + 1]}.fault`
  fault = fs.readFileSync(file, 'utf8') as NodeFault
  fs.rmSync(file)
  blockEachTurn()
})
