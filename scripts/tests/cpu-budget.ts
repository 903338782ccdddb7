// The CPU budget of a file in the `fast` suite.
import type { CheckResult } from './checks.ts'

/**
 * The budget is this multiple of the average file in the same run, so it scales with the machine. It leaves room for
 * the first file of a worker, which also pays for compiling the code that later files reuse.
 */
const AVERAGES = 40

/** Fails if a file used more than its budget. `files` must be the whole suite. */
export function checkCpuBudget(files: readonly { readonly path: string; readonly cpuSeconds: number }[]): CheckResult {
  const budget = (AVERAGES * files.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0)) / files.length
  const lines = files
    .filter(({ cpuSeconds }) => cpuSeconds > budget)
    .map(
      ({ path, cpuSeconds }) =>
        `${path} used ${cpuSeconds.toFixed(1)} s of CPU time, and the budget on this machine is ${budget.toFixed(1)} s. Make it cheaper, or rename it to *.medium.test.ts.\n`,
    )
  return { name: 'CPU budget', passed: lines.length === 0, seconds: 0, output: lines.join('') }
}
