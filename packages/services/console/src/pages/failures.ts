/** An error of a client, the cluster or a schema registry, in words for the person. Every other one is a fault of the console. */
export interface Failure extends Error {
  /** What to do. */
  readonly fix: string | null
}

export function isFailure(error: unknown): error is Failure {
  return error instanceof Error && 'fix' in error
}

/** What a page says about the end of work for which nobody waits. */
export function problemIn(error: unknown): Pick<Failure, 'message' | 'fix'> {
  return { message: error instanceof Error ? error.message : String(error), fix: isFailure(error) ? error.fix : null }
}

/** Why the cluster would refuse a change that it was asked to check; null if it would make it. */
export async function refusalOf(checked: Promise<void>): Promise<string | null> {
  try {
    await checked
    return null
  } catch (error) {
    if (isFailure(error)) return ['Not possible:', error.message, error.fix ?? ''].join(' ').trim()
    throw error
  }
}
