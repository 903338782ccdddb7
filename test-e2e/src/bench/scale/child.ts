// The program of a child process, which does one job and sends its results to the parent.
import { writeSync } from 'node:fs'
import type { Job, Message } from './children.ts'
import { countScenes, countSteps } from './counts.ts'
import { loadProduct } from './product.ts'

const job = JSON.parse(process.argv[2] ?? '') as Job
const send = (message: Message): void => void writeSync(3, `${JSON.stringify(message)}\n`)

if (job.kind === 'counts') {
  const takeSteps = await countSteps()
  send(await countScenes(await loadProduct(job.checkout), job, takeSteps))
} else {
  // Import jobs.ts lazily, because it loads the metadata package. A `counts` job can count the executed code blocks of
  // that package only if counting starts before the package is loaded.
  const { measureDecisions, runEvents } = await import('./jobs.ts')
  const product = await loadProduct(job.checkout)
  if (job.kind === 'events') runEvents(product, job, send)
  else send(measureDecisions(product, job))
}
