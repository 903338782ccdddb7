import { BatchError, type Client } from '@millrace/client'

/** The two clusters of a migration. */
export interface Clusters {
  readonly source: Client
  readonly target: Client
  /** Maps each source topic to the names of its mirror topics in this cluster. */
  readonly topics: ReadonlyMap<string, readonly string[]>
}

/** The result for each item of a call, even if some were rejected: one topic or group must not hold up the others. */
export async function outcomes<R>(call: Promise<readonly R[]>): Promise<readonly (R | Error)[]> {
  return call.catch((error: unknown) => {
    if (error instanceof BatchError) return error.outcomes as readonly (R | Error)[]
    throw error
  })
}
