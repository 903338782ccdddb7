import type { NodeReport } from '@millrace/diagnostics'
import { httpGet } from '../http-access.ts'
import type { HttpEndpoint } from '../http-endpoints.ts'

const TIMEOUT_MS = 3_000

/** Never rejects: a node that does not respond has a report without a clock, and no metrics. */
export function askNodes(
  endpoints: readonly HttpEndpoint[],
): Promise<readonly (NodeReport & { readonly metrics: string })[]> {
  return Promise.all(
    endpoints.map(async (endpoint) => {
      const { url, access } = endpoint
      const get = async (path: string) =>
        url === null ? null : httpGet(`${url}${path}`, access, TIMEOUT_MS).catch(() => null)
      const sentMs = Date.now()
      const there = Date.parse((await get('/readyz'))?.date ?? '')
      const aheadMs = Number.isNaN(there) ? null : there - (sentMs + Date.now()) / 2
      return { ...endpoint, aheadMs, metrics: aheadMs === null ? '' : ((await get('/metrics'))?.body ?? '') }
    }),
  )
}
