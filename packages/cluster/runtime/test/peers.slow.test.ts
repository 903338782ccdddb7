import type { Lane, Peers } from '@millrace/base'
import { DirectNetwork, GrpcPeers } from '../src/index.ts'
import { peersContract, untilReal } from './contract/index.ts'
import type { PeersEnv } from './contract/index.ts'
import { holdTo } from './contracts.ts'

const at = { host: '127.0.0.1', port: 0 }

async function grpcEnv(): Promise<PeersEnv> {
  return { acceptor: new GrpcPeers(), opener: new GrpcPeers(), at, until: untilReal, end: async () => {} }
}

/**
 * Swaps the control and replication lanes. Most contract tests use the control lane. The swap makes them exercise the
 * replication lane, whose messages bypass grpc-js.
 */
function withSwappedLanes(peers: Peers): Peers {
  const swapped: Record<Lane, Lane> = { control: 'replication', replication: 'control', bulk: 'bulk' }
  return {
    listen: (address, accept, done) =>
      peers.listen(address, (hello, lane, stream) => accept(hello, swapped[lane], stream), done),
    open: (to, lane, hello, handler) => peers.open(to, swapped[lane], hello, handler),
    probe: (to, done) => peers.probe(to, done),
  }
}

async function swappedEnv(): Promise<PeersEnv> {
  const env = await grpcEnv()
  return { ...env, acceptor: withSwappedLanes(env.acceptor), opener: withSwappedLanes(env.opener) }
}

async function directEnv(): Promise<PeersEnv> {
  const network = new DirectNetwork()
  return { acceptor: network.peers('a'), opener: network.peers('b'), at, until: untilReal, end: async () => {} }
}

holdTo('peers over gRPC', peersContract(grpcEnv))
holdTo('peers over gRPC with swapped lanes', peersContract(swappedEnv))
holdTo('peers of one process', peersContract(directEnv))
