// A peer in a child process. It listens on the given port and sends its address to the parent. With the arguments
// `open PORT`, it connects to that port instead, and notifies the parent once the stream is open.
import type { Accepted } from '@millrace/base'
import { GrpcPeers } from '../../src/peers/grpc-peers.ts'

const [order = '', port = order] = process.argv.slice(2)
const at = { host: '127.0.0.1', port: Number(port) }
const ignore = { opened: () => {}, frame: () => {}, drained: () => {}, closed: () => {} }

if (order === 'open') {
  new GrpcPeers().open(at, 'control', Buffer.from('hi'), { ...ignore, opened: () => void process.send?.('opened') })
} else {
  const accept = (): Accepted => ({ hello: new Uint8Array([1]), handler: ignore })
  new GrpcPeers().listen(at, accept, (error, listener) => {
    if (error !== null) throw error
    process.send?.(listener.address)
  })
}
