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

// The simulation lets the event loop run after some thousand events, so this also runs during a seed. It shows that the process does not hang.
setInterval(() => {
  const { user, system } = process.cpuUsage()
  sendToParent((user + system) / 1000)
}, 5_000).unref()

/** The command line may exit while this process still runs a seed. */
function sendToParent(message: object | number): void {
  process.send?.(message, undefined, undefined, (error) => error !== null && process.exit(1))
}
