// Checks that the wallet example passes `millrace chaos service`, and that a naive outbox fails it with a doubled
// record. Takes four minutes for each run, and needs curl, and PostgreSQL or Docker.
import { enableCompileCache } from 'node:module'
import { formatServiceReport } from '@millrace/testing'
import { query, startDatabase } from '../../../../examples/shop/src/run/database.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { checkWallet } from './check.ts'

const USAGE = 'npm run e2e -- outbox [--runs 1] [--jobs 2] [--verbose] [--json]'
const { values, say, whole } = program(USAGE, { runs: '1', jobs: '2', verbose: false, json: false })

async function main(): Promise<boolean> {
  const runs = whole('runs', 1)
  // The services start dozens of times.
  process.env['NODE_COMPILE_CACHE'] ??= enableCompileCache().directory ?? ''
  const server = await startDatabase()
  cleanAtSignal(() => server.close())
  const correct = { example: 0, naive: 0 }
  const queue = Array.from({ length: runs }, () => ['example', 'naive'] as const).flat()
  const work = async (_: unknown, job: number): Promise<void> => {
    await query(server.url, `CREATE DATABASE wallet_${job}`)
    for (let wallet; (wallet = queue.shift()) !== undefined;) {
      const name = wallet
      const report = await checkWallet(name, new URL(`wallet_${job}`, server.url).href, {
        ...(name === 'naive' && { scenarios: ['kill-after-output'] }),
        onProgress: (run, result) => values.verbose && result && say(`${name} ${run}: ${result.outcome}`),
      })
      const finding = report.runs.find((run) => run.name === 'kill-after-output')?.finding
      const isCorrect = name === 'example' ? report.verdict === 'passed' : finding?.differences[0]?.kind === 'doubled'
      if (isCorrect) correct[name]++
      say(`${name}: ${values.verbose || !isCorrect ? formatServiceReport(report) : report.summary}`)
    }
  }
  await using _ = { [Symbol.asyncDispose]: () => server.close() }
  await Promise.all(Array.from({ length: whole('jobs', 1) }, work))
  say(
    `The example passed ${correct.example} of ${runs} times. The naive outbox failed ${correct.naive} of ${runs} times.`,
  )
  if (values.json) process.stdout.write(`${JSON.stringify({ runs, ...correct })}\n`)
  return correct.example === runs && correct.naive === runs
}

await exitWith(main())
