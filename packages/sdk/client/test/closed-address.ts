import { freePorts } from '../../../node/testing/src/ports.ts'

/** An address at which nothing listens, so that connections to it are refused. */
export async function closedAddress(): Promise<string> {
  const [port] = await freePorts(1)
  return `127.0.0.1:${port}`
}
