import type { ConfigProblem } from '../connector.ts'

/** Runs a check of a setting, and returns the error that it throws as a problem. */
export function problemsOf(key: string, check: () => unknown, describe = (reason: string) => reason): ConfigProblem[] {
  try {
    check()
    return []
  } catch (error) {
    return [{ key, message: describe((error as Error).message) }]
  }
}

/** Like {@link problemsOf}, for a check whose errors do not name the setting. */
export function valueProblems(key: string, check: () => unknown): ConfigProblem[] {
  return problemsOf(key, check, (reason) => `Invalid value for configuration ${key}: ${reason}`)
}

/** Throws an error that lists the errors among the problems. If there are none, returns the text of each warning. */
export function checkProblems(problems: readonly ConfigProblem[]): readonly string[] {
  const format = ({ key, message }: ConfigProblem): string => `${key}: ${message}`
  const errors = problems.filter(({ severity }) => severity !== 'warning')
  if (errors.length > 0) throw new Error(errors.map(format).join('\n'))
  return problems.map(format)
}
