import { errorMessage, MillraceError } from '@millrace/base'
import { createRequire } from 'node:module'
import { ConnectionError } from '../errors.ts'
import { PROCESS } from '../process-world.ts'

/** A provider that has not returned a token within this time has failed. */
export const TOKEN_TIMEOUT_MS = 30_000
const REPEAT_MS = 10_000

/**
 * Loads the package of a cloud provider, which is an optional peer dependency. Throws `MillraceError` CONFIG_INVALID if
 * it is not installed.
 */
export function loadCloudPackage(name: string): unknown {
  const load = createRequire(import.meta.url)
  try {
    load.resolve(name)
  } catch (cause) {
    throw new MillraceError('CONFIG_INVALID', `this authentication needs the package ${name}, which is not installed`, {
      cause,
      fix: `Run "npm install ${name}" where Millrace is installed, with --global if Millrace is installed globally.`,
    })
  }
  return load(name)
}

/**
 * Requests a token from a cloud provider's library, and adds the timeout that the library lacks. While there is no
 * response, further requests are started in parallel, and the first result wins. A lost request thus delays the login
 * only briefly, and a slow request can still succeed.
 */
export async function requestToken<T>(provider: string, request: () => Promise<T>): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>()
  let waitedMs = 0
  request().then(resolve, reject)
  const timer = PROCESS.every(REPEAT_MS, () => {
    waitedMs += REPEAT_MS
    if (waitedMs < TOKEN_TIMEOUT_MS) request().then(resolve, reject)
    else
      reject(
        tokenFailure(
          provider,
          `no response within ${waitedMs} ms`,
          'Check that this machine can reach its token service.',
        ),
      )
  }).unref()
  return promise.finally(() => timer.cancel())
}

/** The error for a provider that returned no token. It is retriable, because credential services have outages too. */
export function tokenFailure(provider: string, cause: unknown, fix: string): ConnectionError {
  const reason = errorMessage(cause)
  // Omit `cause`, because it can hold the HTTP request, including the credentials.
  return Object.assign(new ConnectionError(`could not get a token from ${provider}: ${reason}`), { fix })
}
