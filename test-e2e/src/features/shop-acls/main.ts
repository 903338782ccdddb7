// Removes each ACL of the shop's services in turn. The service must report the missing ACL within 30 s, and the final
// data check must pass.
// Takes about ten minutes. Needs PostgreSQL's server programs or Docker.
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { AclTrial, type Outcome, REMOVALS } from './removals.ts'

const USAGE = `npm run e2e -- shop-acls [--only TEXT]... [--list]

--only   Only the ACLs whose name contains this text, such as "billing" or "write topic".
--list   Prints the names of the ACLs, and the situation in which each is removed.`
const TIMEOUT_MS = 30_000

const { values, say } = program(USAGE, { only: [], list: false })
const removals = REMOVALS.filter(
  ({ name }) => values.only.length === 0 || values.only.some((text) => name.includes(text)),
)
const width = Math.max(...REMOVALS.map(({ name }) => name.length)) + 2

function report({ name, situation, namedAfterMs, output }: Outcome): void {
  const result =
    namedAfterMs === null
      ? `NOT NAMED. It printed: ${output.slice(-1500) || 'nothing'}`
      : `named after ${(namedAfterMs / 1000).toFixed(1)} s`
  say(`${name.padEnd(width)}${situation.padEnd(13)}${result}`)
}

async function main(): Promise<boolean> {
  if (removals.length === 0) throw new Error(`No ACL matches --only ${values.only.join(', ')}. See --list.`)
  if (values.list) {
    for (const { name, situation } of removals) say(`${name.padEnd(width)}${situation}`)
    return true
  }
  const trial = new AclTrial({ timeoutMs: TIMEOUT_MS, onOutcome: report })
  cleanAtSignal(() => trial.close())
  say(`Removing ${removals.length} ACLs. The logs are in ${trial.directory}, and remain after a failure.`)
  await using _ = { [Symbol.asyncDispose]: () => trial.stop() }
  const { outcomes, verdict } = await trial.run(removals)
  const named = outcomes.filter(({ namedAfterMs }) => namedAfterMs !== null).length
  say(
    `${named} of ${removals.length} ACLs were named. Verdict after ${verdict.orders} orders: ${verdict.problems.join('; ') || 'clean'}`,
  )
  const isClean = named === removals.length && verdict.problems.length === 0
  if (isClean) await trial.close()
  return isClean
}

await exitWith(main())
