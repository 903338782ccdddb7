/** The authenticated identity of a client. Kafka writes it as `User:alice`. */
export interface Principal {
  /** The principal type, normally `User`. ACLs may name other types. */
  readonly type: string
  readonly name: string
}

/** A client on a listener without authentication, or one that did not send a certificate. */
export const ANONYMOUS: Principal = { type: 'User', name: 'ANONYMOUS' }

/** What the authorizer knows about the sender of a request. */
export interface Caller {
  readonly principal: Principal
  /** The client's IP address, without the port. */
  readonly host: string
}

/** The principal as Kafka writes it: `User:alice`. */
export function principalText({ type, name }: Principal): string {
  return `${type}:${name}`
}
