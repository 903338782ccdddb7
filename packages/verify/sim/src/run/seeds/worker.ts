// The worker process that runs seeds for the command line.
import type { Job } from './jobs.ts'
import { runSeed } from '../run.ts'

process.on('message', ({ seed, scenario }: Job) => {
  runSeed(seed, scenario).then(
    (report) => sendToParent(report),
    (error: unknown) => {
      process.stderr.write(`seed ${seed}: ${error instanceof Error ? error.stack : String(error)}\n`)
      process.exit(1)
    },
  )
})

// A heartbeat that shows the parent that this process is not hung. It also fires during a seed, because the simulation
// yields to the event loop every few thousand events.
setInterval(() => {
  const { user, system } = process.cpuUsage()
  sendToParent((user + system) / 1000)
}, 5_000).unref()

/** Sends a message to the parent process, and exits if the parent has already gone. */
function sendToParent(message: object | number): void {
  process.send?.(message, undefined, undefined, (error) => error !== null && process.exit(1))
}
