import { connect, isIP, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'
import type { CreateSocket } from '@millrace/client'

export interface ISocketFactoryArgs {
  host: string
  port: number
  /** The option `ssl`, unchanged. */
  ssl: ConnectionOptions
  /** Call this when the socket is connected, which with TLS is after the handshake. */
  onConnect: () => void
}

/** Opens a connection to a broker, including TLS. */
export type ISocketFactory = (target: ISocketFactoryArgs) => Socket

const KEEP_ALIVE_MS = 30_000

/** Passes `ssl` directly to Node, because applications use TLS options that the native client's `tls` lacks. */
export const defaultSocketFactory: ISocketFactory = ({ host, port, ssl, onConnect }) => {
  // SNI does not allow an IP address.
  const sni = isIP(host) === 0 && { servername: host }
  const socket = ssl ? connectTls({ host, port, ...sni, ...ssl }, onConnect) : connect(port, host, onConnect)
  return socket.once('connect', () => socket.setKeepAlive(true, KEEP_ALIVE_MS))
}

export function toCreateSocket(factory: ISocketFactory, ssl: ConnectionOptions | boolean | null): CreateSocket {
  return (broker, onConnect) => {
    const socket = factory({ ...broker, ssl: ssl as ConnectionOptions, onConnect })
    // A tunnel may be a plain stream without `setNoDelay`.
    socket.setNoDelay?.(true)
    return socket
  }
}
