/**
 * An error of a client, the cluster or a schema registry, worded for the user. Any other error is a bug in the console.
 */
export interface Failure extends Error {
  /** How the user can fix the problem. */
  readonly fix: string | null
}

export function isFailure(error: unknown): error is Failure {
  return error instanceof Error && 'fix' in error
}

/** What a page shows about the failure of a background job. */
export function toProblem(error: unknown): Pick<Failure, 'message' | 'fix'> {
  return { message: error instanceof Error ? error.message : String(error), fix: isFailure(error) ? error.fix : null }
}

/** Returns the reason why the cluster rejected a validate-only change, or null if it was accepted. */
export async function rejectionReason(checked: Promise<void>): Promise<string | null> {
  try {
    await checked
    return null
  } catch (error) {
    if (isFailure(error)) return ['Not possible:', error.message, error.fix ?? ''].join(' ').trim()
    throw error
  }
}
