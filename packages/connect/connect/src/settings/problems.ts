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
