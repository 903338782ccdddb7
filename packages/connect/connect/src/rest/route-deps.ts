import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { RestWorker } from './rest-worker.ts'

export type Handler = (request: FastifyRequest, reply: FastifyReply) => unknown

export interface RouteDeps {
  readonly server: FastifyInstance
  readonly worker: RestWorker
  /** Forwards requests to other workers. */
  readonly rest: {
    onLeader(handler: Handler): Handler
    forward(url: string | null, request: FastifyRequest, reply: FastifyReply): Promise<unknown>
  }
}
