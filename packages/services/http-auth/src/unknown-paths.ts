import type { FastifyError, FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'

/**
 * Responds to requests that have no route, as Kafka Connect and Confluent's registry do. To be called before routes are
 * added.
 */
export function handleUnknownPaths(server: FastifyInstance): void {
  const paths: RegExp[] = []
  server.addHook('onRoute', ({ url }) => void paths.push(new RegExp(`^${url.replaceAll(/:\w+/g, '[^/]+')}/?$`)))
  server.setNotFoundHandler(async (request, reply) => {
    const isKnown = paths.some((path) => path.test(request.url.split('?')[0] ?? ''))
    const [status, text] = isKnown ? [405, 'Method Not Allowed'] : [404, 'Not Found']
    return reply.code(status).send({ error_code: status, message: `HTTP ${status} ${text}` })
  })
}

/**
 * Responds to requests whose URL cannot be decoded, such as `/%zz`. Pass it as Fastify's `frameworkErrors` option,
 * because no route or hook runs for such requests.
 */
export function handleBadUrl({ message }: FastifyError, _: FastifyRequest, reply: FastifyReply): void {
  void reply.code(400).send({ error_code: 400, message })
}
