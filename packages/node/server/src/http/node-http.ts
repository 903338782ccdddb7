import type { Accepted, Address, PeerStream, Refusal, World } from '@millrace/base'
import { NodeStreamListener } from '@millrace/broker'
import { type Hello, PROTOCOL_VERSION } from '@millrace/rpc'
import type { HttpResponse } from './routes.ts'
import { HttpEndpoint } from './endpoint.ts'

export interface NodeHttpDeps {
  readonly world: World
  readonly nodeId: number
  /** The address of the inter-node listener. */
  readonly at: Address
  readonly answer: (path: string) => Promise<HttpResponse>
}

/**
 * Serves the HTTP endpoint to other nodes, with unrestricted access and without needing `http.listener`. It starts on
 * the first request.
 */
export class NodeHttp {
  private readonly deps: NodeHttpDeps
  private readonly streams: NodeStreamListener
  private endpoint: HttpEndpoint | null = null

  constructor(deps: NodeHttpDeps) {
    this.deps = deps
    this.streams = new NodeStreamListener(deps.world.timers)
  }

  /** Accepts or refuses a stream from another node. `clusterId` is this node's cluster ID. */
  accept(hello: Hello, frames: PeerStream, clusterId: string): Accepted | Refusal {
    const { world, nodeId, at, answer } = this.deps
    if (this.endpoint === null) {
      this.endpoint = new HttpEndpoint(world, this.streams, answer)
      this.endpoint.start(at, () => {})
    }
    const own = { ...hello, clusterId, nodeId, incarnationId: '', brokerEpoch: -1, version: PROTOCOL_VERSION }
    return this.streams.accept({ hello, frames, remote: `node-${hello.nodeId}:0` }, own)
  }

  async stop(): Promise<void> {
    await this.endpoint?.stop()
  }
}
