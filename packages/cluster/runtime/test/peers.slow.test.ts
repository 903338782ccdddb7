import type { Lane, Peers } from '@millrace/base'
import { DirectNetwork, GrpcPeers, peersContract, untilReal } from '../src/index.ts'
import type { PeersHost } from '../src/index.ts'
import { holdTo } from './contracts.ts'

const at = { host: '127.0.0.1', port: 0 }

async function grpcHost(): Promise<PeersHost> {
  return { acceptor: new GrpcPeers(), opener: new GrpcPeers(), at, until: untilReal, end: async () => {} }
}

/** Most cases use the control lane. These peers send it over the replication lane, whose messages bypass grpc-js, and the reverse. */
function withSwappedLanes(peers: Peers): Peers {
  const swapped: Record<Lane, Lane> = { control: 'replication', replication: 'control', bulk: 'bulk' }
  return {
    listen: (address, accept, done) =>
      peers.listen(address, (hello, lane, stream) => accept(hello, swapped[lane], stream), done),
    open: (to, lane, hello, handler) => peers.open(to, swapped[lane], hello, handler),
    probe: (to, done) => peers.probe(to, done),
  }
}

async function swappedHost(): Promise<PeersHost> {
  const host = await grpcHost()
  return { ...host, acceptor: withSwappedLanes(host.acceptor), opener: withSwappedLanes(host.opener) }
}

async function directHost(): Promise<PeersHost> {
  const network = new DirectNetwork()
  return { acceptor: network.peers('a'), opener: network.peers('b'), at, until: untilReal, end: async () => {} }
}

holdTo('peers over gRPC', peersContract(grpcHost))
holdTo('peers over gRPC with swapped lanes', peersContract(swappedHost))
holdTo('peers of one process', peersContract(directHost))
