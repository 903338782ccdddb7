// The setup that all services share. Each is started as `node SERVICE.ts SERVICE.properties`, with a few environment
// variables.
import { connectionOptions, createClient, type Health } from '@millrace/client'
import { registryOptions, schemaRegistry } from '@millrace/registry'
import * as openTelemetry from '@opentelemetry/api'

/** The properties file with the cluster and registry addresses, their CA, and this service's login. */
const file = process.argv[2]
if (file === undefined) throw new Error('Pass the properties file of the service as the first argument.')

/** The client records spans and metrics if the process has started an OpenTelemetry SDK. */
export const client = createClient({ ...(await connectionOptions(file)), openTelemetry })
export const registry = schemaRegistry(await registryOptions(file))

/**
 * Logs when the service becomes ready or stops being ready, and exits if it is not live, so that it is restarted. In
 * Kubernetes, serve `health()` to the probes instead.
 */
export function watchHealth(...parts: readonly { health(): Health }[]): void {
  let wasReady = false
  setInterval(() => {
    const problems = parts.map((part) => part.health()).filter(({ ready }) => !ready)
    const reasons = problems.map(({ reason }) => reason).join('; ')
    if (problems.some(({ live }) => !live)) throw new Error(`The service is not live: ${reasons}`)
    const isReady = problems.length === 0
    if (isReady !== wasReady) console.warn(isReady ? 'The service is ready.' : `The service is not ready: ${reasons}`)
    wasReady = isReady
  }, 5_000).unref()
}

export function variable(name: string): string {
  const value = process.env[name]
  if (value === undefined) throw new Error(`Set the environment variable ${name}.`)
  return value
}
