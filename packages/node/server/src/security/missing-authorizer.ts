import type { ByteHandler, ByteStream, ByteStreams, Logger } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import { lacksAuthorizer } from '@millrace/security'

type Acceptor = Pick<ByteStreams, 'listen'>

export const MISSING_AUTHORIZER =
  'The node serves no clients, because the cluster has ACLs and the node lacks authorizer.class.name. Set it and super.users, and restart the node. To ignore the ACLs and allow everything, set authorizer.class.name to an empty value.'

/** Whether a broker serves no clients, because it would ignore the stored ACLs. */
export function missesAuthorizer({ config, image }: Pick<BrokerContext, 'config' | 'image'>): boolean {
  return lacksAuthorizer(config.properties, image.acls)
}

/** Returns a function to call after each metadata change. It logs when the broker begins to refuse clients. */
export function reportMissingAuthorizer(broker: BrokerContext, log: Logger): () => void {
  let isReported = false
  return () => {
    const isMissing = missesAuthorizer(broker)
    if (isMissing && !isReported) log.error({ acls: broker.image.acls.size }, MISSING_AUTHORIZER)
    isReported = isMissing
  }
}

/** Wraps the listener of a service, so that a request closes its connection while the authorizer is missing. */
export function requiringAuthorizer(streams: Acceptor, broker: BrokerContext): Acceptor {
  const guard = (stream: ByteStream, handler: ByteHandler): ByteHandler => ({
    opened: () => handler.opened(),
    data: (chunk) => (missesAuthorizer(broker) ? stream.close() : handler.data(chunk)),
    drained: () => handler.drained(),
    closed: (why) => handler.closed(why),
  })
  return { listen: (at, accept, done) => streams.listen(at, (stream) => guard(stream, accept(stream)), done) }
}
