// `npm run hunt` tries fresh seeds until it finds a bug. For each bug found, add a regression test with the failing
// seed.
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { ROOT } from '../workspace.ts'
import { parseOptions, positive, refuse } from './options.ts'
import { type Search, searchesFor } from './searches.ts'

/** The grace period in which a stopped search may clean up. */
const STOP_MS = 30_000
const PARTS = [...new Set(searchesFor([], 1).flatMap(({ parts }) => parts))].toSorted()

const USAGE = `Searches for bugs with fresh seeds and deeper random tests, and checks that the tests still find planted bugs.

  npm run hunt                            all parts, until Ctrl-C or the first bug
  npm run hunt -- storage --minutes 10    one part, for ten minutes
  npm run hunt -- planted                 only the planted bugs

  --minutes N   the searches of a round share this time; one that has not completed by then is stopped
  --rounds N    stops after this many rounds
  --list        prints the searches of a round
  --json        prints the results as JSON, and all else to standard error

Parts: ${PARTS.join(', ')}`

const { values, positionals: parts } = parseOptions(USAGE, {
  minutes: { type: 'string' },
  rounds: { type: 'string' },
  list: { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
})
for (const part of parts)
  if (!PARTS.includes(part)) refuse(`There is no search for "${part}". Use one of: ${PARTS.join(', ')}.`)
const rounds = values.rounds === undefined ? Infinity : positive('rounds', values.rounds)
const deadline =
  performance.now() + (values.minutes === undefined ? Infinity : 60_000 * positive('minutes', values.minutes))
const output = values.json ? process.stderr : process.stdout
const print = (text: string): void => void output.write(`${text}\n`)
const secondsLeft = (): number => (deadline - performance.now()) / 1000

const interrupted = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interrupted.abort())

interface Result {
  readonly name: string
  readonly outcome: 'passed' | 'failed' | 'stopped' | 'skipped'
  readonly seconds: number
  readonly reason?: string
}

/** Runs a search in a separate process group, so that its worker processes can be stopped along with it. */
async function run(search: Search, shareSeconds: number): Promise<Result> {
  const { name, unavailable, seconds } = search
  if (unavailable !== undefined) return { name, outcome: 'skipped', seconds: 0, reason: unavailable }
  if (shareSeconds <= 0) return { name, outcome: 'skipped', seconds: 0, reason: 'No time was left.' }
  print(`\n== ${name}`)
  const started = performance.now()
  const args = search.args(Math.ceil(Math.min(seconds ?? Infinity, shareSeconds)))
  const env = { ...process.env, ...search.env }
  const child = spawn(process.execPath, args, { cwd: ROOT, env, stdio: ['ignore', output, 'inherit'], detached: true })
  const isLimited = seconds === undefined && shareSeconds < Infinity
  const stop = AbortSignal.any([
    interrupted.signal,
    ...(isLimited ? [AbortSignal.timeout(Math.ceil(shareSeconds * 1000))] : []),
  ])
  let kill: NodeJS.Timeout | undefined
  const end = (): void => {
    signalGroup(child.pid, 'SIGINT')
    kill = setTimeout(() => signalGroup(child.pid, 'SIGKILL'), STOP_MS)
  }
  stop.addEventListener('abort', end)
  const [code] = await once(child, 'exit')
  stop.removeEventListener('abort', end)
  clearTimeout(kill)
  const outcome = stop.aborted ? 'stopped' : code === 0 ? 'passed' : 'failed'
  return { name, outcome, seconds: Math.round((performance.now() - started) / 1000) }
}

function signalGroup(pid: number | undefined, signal: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(process.platform === 'win32' ? pid : -pid, signal)
  } catch {
    // The process has already exited.
  }
}

async function hunt(): Promise<readonly Result[]> {
  const results: Result[] = []
  for (let round = 1; round <= rounds && secondsLeft() > 0; round++) {
    const searches = searchesFor(parts, randomInt(1, 2 ** 31)).filter(
      ({ isPlanted, unavailable }) => round === 1 || (!isPlanted && unavailable === undefined),
    )
    if (searches.length === 0) break
    for (const [at, search] of searches.entries()) {
      const result = await run(search, secondsLeft() / (searches.length - at))
      results.push(result)
      if (result.outcome === 'failed' || interrupted.signal.aborted) return results
    }
  }
  return results
}

if (values.list) {
  const names = searchesFor(parts, randomInt(1, 2 ** 31)).map(({ name }) => name)
  process.stdout.write(`${values.json ? JSON.stringify(names) : names.join('\n')}\n`)
} else {
  const results = await hunt()
  const failed = results.find(({ outcome }) => outcome === 'failed')
  print('')
  for (const { name, outcome, seconds, reason } of results)
    print(`${outcome.padEnd(8)}${String(seconds).padStart(6)} s  ${name}${reason === undefined ? '' : `. ${reason}`}`)
  const count = (outcome: Result['outcome']): number => results.filter((result) => result.outcome === outcome).length
  const hasPassed = count('passed') > 0
  if (failed !== undefined) print(`Failed: ${failed.name}. The output above shows how to reproduce it.`)
  else if (hasPassed)
    print(`Found no bug: ${count('passed')} passed, ${count('stopped')} stopped early, ${count('skipped')} skipped.`)
  else if (count('stopped') > 0)
    print('No search finished, so there is no result. Allow more --minutes, or choose fewer parts.')
  else print('No search could run.')
  if (values.json) process.stdout.write(`${JSON.stringify(results)}\n`)
  process.exitCode = failed !== undefined || !hasPassed ? 1 : interrupted.signal.aborted ? 130 : 0
}
