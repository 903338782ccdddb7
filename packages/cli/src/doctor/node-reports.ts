import type { NodeReport } from '@millrace/diagnostics'
import { httpGet } from '../http-access.ts'
import type { HttpEndpoint } from '../http-endpoints.ts'
import type { NodeReadiness } from '../nodes/node-process.ts'

const TIMEOUT_MS = 3_000

/** Never rejects: a node that does not answer has a report without a clock. */
export function askNodes(endpoints: readonly HttpEndpoint[]): Promise<readonly NodeReport[]> {
  return Promise.all(endpoints.map(async (endpoint) => ({ ...endpoint, ...(await ask(endpoint)) })))
}

async function ask({ url, access }: HttpEndpoint): Promise<Pick<NodeReport, 'aheadMs' | 'refusals'>> {
  if (url === null) return NO_ANSWER
  try {
    const sent = Date.now()
    const { date = '', body } = await httpGet(`${url}/readyz`, access, TIMEOUT_MS)
    const between = (sent + Date.now()) / 2
    const there = Date.parse(date)
    return { aheadMs: Number.isNaN(there) ? null : there - between, refusals: refusalsIn(body) }
  } catch {
    return NO_ANSWER
  }
}

const NO_ANSWER = { aheadMs: null, refusals: [] }

function refusalsIn(body: string): readonly string[] {
  // A node that asks for another login answers something else.
  if (!body.startsWith('{')) return []
  const { reasons = [], warnings = [] } = JSON.parse(body) as Partial<NodeReadiness>
  return [...reasons, ...warnings].flatMap(({ reason, message }) => (reason === 'disk-full' ? [message] : []))
}
