import { setTimeout as sleep } from 'node:timers/promises'
import { printError } from '../output.ts'

/**
 * How long to wait for the registry. Its process starts only on the first request, so we allow the full startup timeout
 * of that process.
 */
const TIMEOUT_MS = 60_000
const POLL_INTERVAL_MS = 50

/**
 * Waits for the schema registry to respond, and returns its URL. Returns null on timeout, or if another process has
 * taken the port. The cluster then runs without a registry.
 */
export async function registryAt(url: string, clusterId: string, timeoutMs = TIMEOUT_MS): Promise<string | null> {
  // The timeout also covers the response, because another process on the port may never send one.
  const signal = AbortSignal.timeout(timeoutMs)
  while (!signal.aborted) {
    const found = await textAt(`${url}/v1/metadata/id`, signal)
    if (found?.includes(JSON.stringify(clusterId)) === true) return url
    if (found !== null) break
    await sleep(POLL_INTERVAL_MS)
  }
  printError(
    `The schema registry does not respond on port ${new URL(url).port || 80}, which another process may have taken. Choose another one with --registry-port.\n`,
  )
  return null
}

async function textAt(url: string, signal: AbortSignal): Promise<string | null> {
  try {
    return await (await fetch(url, { signal })).text()
  } catch {
    return null
  }
}
