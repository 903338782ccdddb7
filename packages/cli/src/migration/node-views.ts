import type { Client } from '@millrace/client'
import { type NodeCopies, tellsCopies } from '@millrace/diagnostics'
import type { ConnectionSettings } from '../client-settings.ts'
import { httpAccess } from '../http-access.ts'
import { getJson, httpEndpoints, namedEndpoints } from '../http-endpoints.ts'

/** What the nodes say about their copies. Those whose HTTP endpoint does not answer are left out. */
export async function nodeViews(
  target: Client,
  connection: ConnectionSettings,
  http: string | undefined,
): Promise<readonly NodeCopies[]> {
  const access = await httpAccess(connection)
  const endpoints = http === undefined ? await httpEndpoints(target, access) : namedEndpoints(http, access)
  const views = await Promise.all(
    endpoints.map((endpoint) => getJson<NodeCopies>(endpoint, '/migration').catch(() => null)),
  )
  return views.filter(tellsCopies)
}
