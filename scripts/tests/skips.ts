// Explains skipped tests. A connector test that is skipped for no known reason fails the run.
import type { CheckResult } from './checks.ts'
import type { FileResult } from './suites.ts'

export async function checkSkips(files: readonly FileResult[]): Promise<CheckResult> {
  const lines = files.flatMap(({ path, skipReasons }) =>
    Array.from(
      Map.groupBy(skipReasons, (reason) => reason),
      ([reason, { length }]) => `  ${length} skipped in ${path}${reason === null ? '' : `: ${reason}`}`,
    ),
  )
  const unexplained = files.filter(({ skipReasons }) => skipReasons.includes(null))
  const { unmetRequirements } = await import('./requirements.ts')
  lines.push(...unmetRequirements(unexplained.map(({ suite }) => suite)))
  const silent = unexplained.filter(({ suite }) => suite === 'connectors')
  const passed = silent.length === 0 || unmetRequirements(['connectors']).length > 0
  if (!passed)
    for (const { path } of silent)
      lines.push(`${path} skips tests although no tool is missing. Give the reason with onlyIf() or context.skip().`)
  return { name: 'skipped tests', passed, seconds: 0, output: lines.map((line) => `${line}\n`).join('') }
}

/** Fails if a suite has skipped all its tests, as it does when a tool has stopped working since its setup. */
export function checkSuitesRan(files: readonly FileResult[]): CheckResult {
  const lines = [...Map.groupBy(files, ({ suite }) => suite)]
    .filter(([, own]) => own.every(({ passed, failed }) => passed + failed === 0))
    .map(([suite]) => `All tests of the suite ${suite} were skipped. Install its tools with "npm run setup".\n`)
  return { name: 'suites', passed: lines.length === 0, seconds: 0, output: lines.join('') }
}
