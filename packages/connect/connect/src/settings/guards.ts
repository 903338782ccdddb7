import type { ConfigProblem, Properties } from '../connector.ts'

const STRICT = 'strict.guards.enable'

/** Whether a connector's guards refuse what they would otherwise only warn about. */
export function hasStrictGuards(properties: Properties): boolean {
  return properties[STRICT]?.trim().toLowerCase() === 'true'
}

/** Makes a connector strict if its worker is, unless the connector has a value of its own. */
export function withWorkerGuards(connector: Properties, worker: Properties): Properties {
  return hasStrictGuards(worker) && !connector[STRICT]?.trim() ? { ...connector, [STRICT]: 'true' } : connector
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
