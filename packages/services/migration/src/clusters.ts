import { BatchError, type Client, type ConfigEntry } from '@millrace/client'

/** The two clusters of a migration. */
export interface Clusters {
  readonly source: Client
  readonly target: Client
  /** Maps each source topic to the names of its mirror topics in this cluster. */
  readonly topics: ReadonlyMap<string, readonly string[]>
}

/**
 * Returns each item's result or error from a batch call, so that one rejected topic or group does not block the others.
 */
export async function outcomes<R>(call: Promise<readonly R[]>): Promise<readonly (R | Error)[]> {
  return call.catch((error: unknown) => {
    if (error instanceof BatchError) return error.outcomes as readonly (R | Error)[]
    throw error
  })
}

/** Returns the settings of each topic, or the error that prevents reading them. */
export function topicSettings(
  { admin }: Client,
  names: readonly string[],
): Promise<readonly (readonly ConfigEntry[] | Error)[]> {
  const resources = names.map((name) => ({ type: 'topic' as const, name }))
  return outcomes(admin.configs.describe(resources, { documentation: false }))
}
