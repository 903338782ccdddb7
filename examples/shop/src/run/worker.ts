// A Connect worker that runs a single connector. Separate workers let each connector log in to the cluster as a
// different user.
import { setTimeout as sleep } from 'node:timers/promises'

/** Returns the worker's settings, except for the connection settings. */
export function workerProperties(group: string, port: number): string {
  return `group.id=${group}
config.storage.topic=${group}-configs
offset.storage.topic=${group}-offsets
offset.storage.partitions=1
status.storage.topic=${group}-status
status.storage.partitions=1
# The cluster file declares the topics. A source must not replace a deleted one, which can be undeleted.
topic.creation.enable=false
listeners=http://127.0.0.1:${port}
key.converter=JsonConverter
key.converter.schemas.enable=false
value.converter=JsonConverter
value.converter.schemas.enable=false
`
}

export interface Connector {
  readonly name: string
  readonly config: Record<string, string>
  /** The port of the worker's REST API. */
  readonly port: number
}

/** Creates the connector unless it exists, retrying until the worker accepts it. Reports each new error. */
export async function ensureConnector(
  { name, config, port }: Connector,
  signal: AbortSignal,
  report: (text: string) => void,
): Promise<void> {
  const url = `http://127.0.0.1:${port}/connectors/${name}/config`
  const request = {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(config),
    signal,
  }
  let reported = ''
  while (!signal.aborted) {
    try {
      const existing = await fetch(url, { signal })
      const response = existing.status === 404 ? await fetch(url, request) : existing
      if (response.ok) return
      const rejection = await response.text()
      if (rejection !== reported) report(`The worker did not accept the connector ${name}: ${rejection}\n`)
      reported = rejection
    } catch {
      // The worker is not listening yet, so retry. It reports its own startup errors.
    }
    await sleep(250)
  }
}
