import { type HttpResponse, type HttpCaller, problem } from '@millrace/server'
import { mergeMetrics } from './merged-metrics.ts'
import type { NodeProcess } from './node-process.ts'

const JSON_TYPE = 'application/json; charset=utf-8'

/**
 * Serves `http.listener` for all nodes on this machine: their combined health, and their metrics labelled by node ID.
 */
export class MachineHealth {
  private readonly nodes: readonly NodeProcess[]

  constructor(nodes: readonly NodeProcess[]) {
    this.nodes = nodes
  }

  async read(path: string, caller: HttpCaller | null): Promise<HttpResponse> {
    // Always report the machine as alive. A failed liveness probe would restart all nodes, and the supervisor already
    // restarts any single node that exits.
    if (path === '/livez') return json(200, { alive: true })
    if (path === '/readyz') return this.readiness()
    if (path === '/needed-nodes') return (await this.nodes[0]?.request(path, null)) ?? noNodeAnswers()
    return (await this.checkAccess(caller)) ?? this.responseTo(path)
  }

  /** Delegates the access check to any available node, because all nodes have the same users and ACLs. */
  private async checkAccess(caller: HttpCaller | null): Promise<HttpResponse | null> {
    for (const node of this.nodes) {
      const response = await node.request('/', caller)
      // Skip a node that is still starting (503), because it has not loaded the users and ACLs yet.
      if (response !== null && response.status !== 503) return response.status === 200 ? null : response
    }
    return noNodeAnswers()
  }

  private responseTo(path: string): Promise<HttpResponse> | HttpResponse {
    if (path === '/metrics') return this.metrics()
    const nodes = this.nodes.map(({ node: { id, url } }) => ({ node: id, url }))
    if (path === '/') return json(200, { endpoints: ['/livez', '/readyz', '/metrics'], nodes })
    const message = `There is no endpoint ${path} for all nodes of this machine. Ask one of them.`
    return json(404, { error: 'NO_SUCH_PATH', message, nodes })
  }

  private async readiness(): Promise<HttpResponse> {
    const nodes = await Promise.all(
      this.nodes.map(async (child) => ({ node: child.node.id, ...(await child.readiness()) })),
    )
    const collect = (kind: 'reasons' | 'warnings' | 'stopBlockers'): readonly object[] =>
      nodes.flatMap((status) =>
        (status[kind] ?? []).map(({ reason, message }) => ({
          reason,
          node: status.node,
          message: `Node ${status.node}: ${message}`,
        })),
      )
    const ready = nodes.every((status) => status.ready)
    const stopBlockers = collect('stopBlockers')
    return json(ready ? 200 : 503, {
      ready,
      reasons: collect('reasons'),
      warnings: collect('warnings'),
      ...(stopBlockers.length > 0 && { stopBlockers }),
    })
  }

  private async metrics(): Promise<HttpResponse> {
    const texts = await Promise.all(
      this.nodes.map(async (child) => {
        const response = await child.request('/metrics', null)
        return response?.status === 200 ? [{ node: child.node.id, text: response.body.join('') }] : []
      }),
    )
    return { status: 200, type: 'text/plain; version=0.0.4; charset=utf-8', body: [mergeMetrics(texts.flat())] }
  }
}

function noNodeAnswers(): HttpResponse {
  return problem(503, 'NO_NODE_ANSWERS', 'No node on this machine is ready. Check their logs.')
}

function json(status: number, value: object): HttpResponse {
  return { status, type: JSON_TYPE, body: [`${JSON.stringify(value, null, 2)}\n`] }
}
