import { freePorts } from '@millrace/testing'
import { MAIN } from '../../harness/cluster/node-program.ts'
import { ScratchServer } from '../../harness/scratch-server.ts'
import { PageClient } from './page-client.ts'

/** Starts a standalone `millrace console`, and waits until it has read the cluster's state once. */
export async function startConsole(bootstrap: readonly string[]): Promise<ScratchServer & { readonly url: string }> {
  const [port = 0] = await freePorts(1)
  const args = ['console', '--bootstrap', bootstrap.join(), '--listener', `127.0.0.1:${port}`]
  const url = `http://127.0.0.1:${port}`
  const ready = (): Promise<boolean> => new PageClient(url).data('/topics').then(Boolean)
  const server = await new ScratchServer().start({ command: [process.execPath, MAIN, ...args], ready })
  return Object.assign(server, { url })
}
