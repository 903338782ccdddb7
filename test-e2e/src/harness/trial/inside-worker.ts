// What the program of a `WorkerProcess` uses.
import { openSync, writeSync } from 'node:fs'

/** Returns a function that appends a flat object to the journal. It writes at once, so that entries survive a kill. */
export function openJournal(): (entry: object) => void {
  const file = openSync(process.env['JOURNAL'] ?? '', 'a')
  // Start a new line, because a kill may have left a partial one.
  writeSync(file, '\n')
  return (entry) => void writeSync(file, `${JSON.stringify(entry)}\n`)
}

/**
 * Lets the process pause itself. A signal from outside could land between the client's check that it owns a record and
 * the call of the handler. The handler would then run too late, and the test would blame the client.
 */
export function pauseOnRequest(): void {
  process.on('message', () => process.send?.({ pauses: true }, () => process.kill(process.pid, 'SIGSTOP')))
}
