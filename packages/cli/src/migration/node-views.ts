import type { Client } from '@millrace/client'
import type { NodeCopies } from '@millrace/migration'
import type { ConnectionSettings } from '../client-settings.ts'
import { httpAccess } from '../http-access.ts'
import { getJson, httpEndpoints, namedEndpoints } from '../http-endpoints.ts'

/** What the nodes report about their copies. Null for a node whose HTTP endpoint does not respond. */
export async function nodeViews(
  target: Client,
  connection: ConnectionSettings,
  http?: string,
): Promise<readonly (NodeCopies | null)[]> {
  const access = await httpAccess(connection)
  const endpoints = http === undefined ? await httpEndpoints(target, access) : namedEndpoints(http, access)
  return Promise.all(endpoints.map((endpoint) => getJson<NodeCopies>(endpoint, '/migration').catch(() => null)))
}
