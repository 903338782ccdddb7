import { errorMessage, MillraceError } from '@millrace/base'
import { createRequire } from 'node:module'
import { ConnectionError } from '../errors.ts'

/** Loads the package of a cloud provider, which is an optional peer dependency. Throws `MillraceError` CONFIG_INVALID if it is not installed. */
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

/** The error for a provider that returned no token. It is retriable, because credential services have outages too. */
export function tokenFailure(provider: string, cause: unknown, fix: string): ConnectionError {
  const reason = errorMessage(cause)
  // Without `cause`, whose request may contain the credentials.
  return Object.assign(new ConnectionError(`could not get a token from ${provider}: ${reason}`), { fix })
}
