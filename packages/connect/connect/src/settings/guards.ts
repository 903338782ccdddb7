import type { ConfigProblem, Properties } from '../connector.ts'

/** Whether a connector's guards refuse what they would otherwise only warn about. */
export function hasStrictGuards(properties: Properties): boolean {
  return properties['strict.guards.enable']?.trim().toLowerCase() === 'true'
}

/** Whether a problem keeps the connector with these settings from running. */
export function isError({ severity }: ConfigProblem, properties: Properties): boolean {
  return severity !== 'warning' || hasStrictGuards(properties)
}

/** Throws an error that lists the errors among the problems. If there are none, returns the text of each warning. */
export function checkProblems(problems: readonly ConfigProblem[], properties: Properties): readonly string[] {
  const errors = problems.filter((problem) => isError(problem, properties))
  if (errors.length > 0) throw new Error(errors.map(formatProblem).join('\n'))
  return problems.map(formatProblem)
}

function formatProblem({ key, message }: ConfigProblem): string {
  return `${key}: ${message}`
}
