import { MillraceError } from '@millrace/base'
import { callWorker, type WorkerRequest } from '@millrace/operations'
import type { WorkerAddress } from './worker-addresses.ts'

const TIMEOUT_MS = 5_000
const MAX_BYTES = 8 << 20
const MAX_MESSAGE = 300
const LOGIN_FIX = 'Include a user name and password in the worker URL.'

/** Calls a worker within tight limits, because any member of a Connect group can pose as one. */
export async function requestWorker(address: WorkerAddress, request: WorkerRequest): Promise<unknown> {
  const access = { ...address, maxBytes: MAX_BYTES, fixes: { 401: LOGIN_FIX, 403: LOGIN_FIX } }
  return callWorker(access, { timeoutMs: TIMEOUT_MS, ...request }).catch((error: MillraceError) => {
    if (error.code !== 'REQUEST_REFUSED') throw error
    const message = `The worker at ${address.url.origin} rejected the request: ${error.message.slice(0, MAX_MESSAGE)}`
    throw new MillraceError(error.code, message, { ...(error.fix !== null && { fix: error.fix }) })
  })
}
