import { LEVELS } from '../settings/log-levels.ts'
import { asObject } from './request-properties.ts'
import { RestError } from './rest-error.ts'
import type { RouteDeps } from './route-deps.ts'

/** Shows and changes the log levels of this worker, or of all workers with `scope=cluster`. */
export function addLoggerRoutes({ server, worker }: RouteDeps): void {
  const { levels } = worker
  server.get('/admin/loggers', async () => levels.all)
  server.get('/admin/loggers/:logger', async (request) => {
    const { logger } = request.params as { readonly logger: string }
    const found = levels.get(logger)
    if (found === null) throw new RestError(404, `Logger ${logger} not found.`)
    return found
  })
  server.put('/admin/loggers/:logger', async (request, reply) => {
    const { logger } = request.params as { readonly logger: string }
    const { level } = asObject(request.body) as { readonly level?: string }
    if (level === undefined) throw new RestError(400, "The body needs a 'level', such as DEBUG.")
    const wanted = LEVELS.find((candidate) => candidate === level.toUpperCase())
    if (wanted === undefined) throw new RestError(404, `invalid log level '${level}'.`)
    if ((request.query as { readonly scope?: string }).scope?.toLowerCase() !== 'cluster')
      return levels.set(logger, wanted)
    await worker.configs.putLevel(logger, wanted)
    return reply.code(204).send()
  })
}
