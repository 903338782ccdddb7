import type { Client } from '@millrace/client'
import type { NodeCopies } from '@millrace/migration'
import type { ConnectionSettings } from '../client-settings.ts'
import { httpAccess } from '../http-access.ts'
import { getJson, httpEndpoints, HttpRejection, namedEndpoints } from '../http-endpoints.ts'

const DENIALS: ReadonlySet<string> = new Set([
  'CLUSTER_AUTHORIZATION_FAILED',
  'LOGIN_REQUIRED',
  'CERTIFICATE_REQUIRED',
  'HTTPS_REQUIRED',
])

/**
 * Fetches each node's report on its mirror topics. The entry is null if the node's HTTP endpoint does not respond.
 * Denied access is reported as a problem of that node.
 */
export async function nodeViews(
  target: Client,
  connection: ConnectionSettings,
  http?: string,
): Promise<readonly (NodeCopies | null)[]> {
  const access = await httpAccess(connection)
  const endpoints = http === undefined ? await httpEndpoints(target, access) : namedEndpoints(http, access)
  const denial = (node: number, error: unknown): NodeCopies | null =>
    error instanceof HttpRejection && DENIALS.has(error.error)
      ? { node, problem: `its copies cannot be read: ${error.message}`, copies: [] }
      : null
  return Promise.all(
    endpoints.map((endpoint) =>
      getJson<NodeCopies>(endpoint, '/migration').catch((error: unknown) => denial(endpoint.node, error)),
    ),
  )
}
