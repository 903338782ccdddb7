import type { Accepted, Address, PeerStream, Refusal, World } from '@millrace/base'
import { NodeStreamListener } from '@millrace/broker'
import { type Hello, PROTOCOL_VERSION } from '@millrace/rpc'
import type { HttpResponse } from './routes.ts'
import { HttpEndpoint } from './endpoint.ts'

export interface NodeHttpDeps {
  readonly world: World
  readonly nodeId: number
  /** The address for other nodes. */
  readonly at: Address
  readonly answer: (path: string) => Promise<HttpResponse>
}

/** The HTTP endpoint as other nodes see it. They may read everything, and need no `http.listener`. It begins with the first request. */
export class NodeHttp {
  private readonly deps: NodeHttpDeps
  private readonly streams: NodeStreamListener
  private endpoint: HttpEndpoint | null = null

  constructor(deps: NodeHttpDeps) {
    this.deps = deps
    this.streams = new NodeStreamListener(deps.world.timers)
  }

  /** `clusterId` is that of this node. */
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
