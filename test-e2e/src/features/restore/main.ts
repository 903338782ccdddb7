// Kills and wipes all nodes of a cluster with tiered storage, restores it from S3, and compares it and the report with what was there.
// Takes a few minutes, and needs the S3 server.
import { exitWith, program } from '../../harness/program.ts'
import { loseAndRestore } from './story.ts'

const USAGE = `npm run e2e -- restore [options]

  --records N   records of 1 kB before the restore point (default 20000)
  --json        print the result as JSON`

const run = program(USAGE, { records: '20000', json: false })

async function main(): Promise<boolean> {
  const result = await loseAndRestore(run.whole('records', 6000), (text) => run.say(text))
  if (run.values.json) process.stdout.write(`${JSON.stringify(result)}\n`)
  return true
}

await exitWith(main())
