import { AsyncLocalStorage } from 'node:async_hooks'
import type { World } from '@millrace/base'
import type { Change, ChangeRecord } from '@millrace/kafka-api'
import type { RegistryLog } from '@millrace/registry-server'

type Decide<T> = () => { readonly records: readonly WrittenRecord[]; readonly answer: T }
type WrittenRecord = ReturnType<Parameters<RegistryLog['write']>[0]>['records'][number]

/** Who sent the request that is being handled. */
interface Sender {
  readonly host: string
  readonly program: string | null
  user: string | null
}

export interface RegistryChangesDeps {
  readonly world: Pick<World, 'clock'>
  readonly nodeId: number
  readonly changed: (record: ChangeRecord) => void
}

/** Reports the changes made through a node's schema registry, by observing the writes to its topic. */
export class RegistryChanges {
  private readonly deps: RegistryChangesDeps
  private readonly senders = new AsyncLocalStorage<Sender>()

  constructor(deps: RegistryChangesDeps) {
    this.deps = deps
  }

  /** Call this at the start of a request. Later changes in the same async context are attributed to this sender. */
  begin(host: string, program: string | null): void {
    this.senders.enterWith({ host, program, user: null })
  }

  loggedIn(user: string): void {
    const sender = this.senders.getStore()
    if (sender !== undefined) sender.user = user
  }

  /** Wraps a registry log so that its writes are reported as changes. */
  wrap(log: RegistryLog): RegistryLog {
    return {
      current: () => log.current(),
      isMirrored: () => log.isMirrored(),
      close: () => log.close(),
      write: async <T>(decide: Decide<T>): Promise<T> => {
        const sender = this.senders.getStore()
        let written: readonly WrittenRecord[] = []
        const answer = await log.write(() => {
          const decision = decide()
          written = decision.records
          return decision
        })
        if (sender !== undefined) this.report(sender, written)
        return answer
      },
    }
  }

  private report({ host, program, user }: Sender, written: readonly WrittenRecord[]): void {
    const changes = written.flatMap(extractChanges)
    const { world, nodeId, changed } = this.deps
    if (changes.length === 0) return
    const time = new Date(world.clock.wallMs()).toISOString()
    changed({ time, node: nodeId, user, host, clientId: program, request: 'SchemaRegistry', changes })
  }
}

function extractChanges({ key, value }: WrittenRecord): readonly Change[] {
  if (key instanceof Uint8Array || key.keytype === 'NOOP' || key.keytype === 'CONTEXT') return []
  const name = key.subject ?? '<default>'
  const stored = (value ?? {}) as Readonly<Record<string, unknown>>
  if (key.keytype === 'SCHEMA') {
    const version = String(key.version)
    const isDeleted = value === null || stored['deleted'] === true
    const setting = isDeleted ? { from: version, to: null } : { from: null, to: version }
    return [
      { type: 'schema', name, action: isDeleted ? 'delete' : 'create', settings: [{ name: 'version', ...setting }] },
    ]
  }
  if (key.keytype === 'DELETE_SUBJECT') return [{ type: 'schema', name, action: 'delete' }]
  const settings = Object.entries(stored)
    .filter(([member]) => member !== 'subject')
    .map(([member, to]) => ({ name: member, from: null, to: typeof to === 'string' ? to : JSON.stringify(to) }))
  return [{ type: 'schema', name, action: 'alter', settings }]
}
