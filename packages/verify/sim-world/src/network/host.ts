import type { Incarnation } from '../interfaces.ts'
import type { Connection, ConnectionEnd } from './connection.ts'
import type { Pipe } from './pipe.ts'

/**
 * What a port accepts: streams between nodes, or TCP connections of clients. Connections of the other kind are refused.
 */
export type Kind = 'peer' | 'bytes'

/** An open port. */
export interface Listening {
  readonly kind: Kind
  readonly process: Process
  /** False once the port is closed. Connections that are still pending are then refused. */
  open: boolean
  /** Creates the accepting end of a new connection. */
  readonly answer: Answer
}

export type Answer = (listening: Listening, connection: Connection, out: Pipe) => ConnectionEnd

/** A machine on the network, with its ports. */
export class Host {
  readonly name: string
  /** False while the machine has no power. It does not respond then, not even with a reset. */
  on = true
  readonly ports = new Map<number, Listening>()
  /** Connection attempts that were made while the machine had no power. They are retried when it has power again. */
  readonly dialling: (() => void)[] = []
  private nextPort = 50_000

  constructor(name: string) {
    this.name = name
  }

  freePort(): number {
    return this.nextPort++
  }
}

/** A process on a machine, with its sockets. */
export class Process {
  readonly host: Host
  readonly incarnation: Incarnation
  readonly connections = new Set<Connection>()

  constructor(host: Host, incarnation: Incarnation) {
    this.host = host
    this.incarnation = incarnation
  }
}
