import { detachedText } from './detached.ts'
import { Activity, MAX_NAME_LENGTH, type StateCreator, type StateOwner } from './state-creators.ts'

/**
 * What a principal, an address and a client ID may take from the reserve, in shares and at least in claims. Owners
 * beyond `maxSiblings` count as one, so that random names gain nothing.
 */
const LEVELS = [
  { field: 'principal', shares: 2, claims: 128, maxSiblings: 1024 },
  { field: 'address', shares: 2, claims: 64, maxSiblings: 2048 },
  { field: 'clientId', shares: 1, claims: 4, maxSiblings: 256 },
] as const
const MAX_PER_LEVEL = 4096
/** This many addresses of a principal get a minimum part, however finely its limit is divided. */
const ASSURED_ADDRESSES = 512
const TOP_COUNT = 5

/** The state that a principal, one of its addresses, or a client ID at that address has created and still holds. */
interface Account {
  readonly key: string
  /** The accounts from the principal down to this one. */
  readonly path: AccountPath
  /** The claims of a client ID. Those of an address come from the client IDs that had no account of their own. */
  activity: Activity | null
  heldBytes: number
  /** How much it has grown since `renew`. */
  takenBytes: number
  /** The number of accounts directly below it, and how many of those have `takenBytes`. */
  children: number
  takers: number
}

/** The accounts of a client's principal, address and client ID. */
export type AccountPath = readonly Account[]

/** Divides the reserve of a budget among its owners. An account exists only while it holds state. */
export class StateShares {
  /** The size of all state that has an owner. */
  ownedBytes = 0
  private readonly root = emptyAccount('', [])
  private readonly levels = LEVELS.map((level) => ({ ...level, accounts: new Map<string, Account>() }))

  /** Returns an owner's accounts. New ones are stored only by `add`, so a refusal takes no memory. */
  find(owner: StateOwner, isReserve: boolean): AccountPath {
    // Half of each table is kept for the reserve, or earlier clients would leave a flood and its neighbors one
    // account.
    const usable = isReserve ? 1 : 0.5
    let parent = this.root
    for (const { field, maxSiblings, accounts } of this.levels) {
      const own = `${parent.key}\n=${field === 'clientId' ? owner.clientId.slice(0, MAX_NAME_LENGTH) : owner[field]}`
      const hasRoom = parent.children < usable * maxSiblings && accounts.size < usable * MAX_PER_LEVEL
      const key = hasRoom || accounts.has(own) ? own : `${parent.key}\n*`
      parent = accounts.get(key) ?? emptyAccount(detachedText(key), parent === this.root ? [] : parent.path)
    }
    return parent.path
  }

  /** Whether the last account of the path may take `bytes`. An exceeded limit is divided equally one level down. */
  allows(path: AccountPath, bytes: number, shareBytes: number, assuredBytes: number): boolean {
    let [parent, limitBytes] = [this.root, Infinity]
    for (const [depth, account] of path.entries()) {
      const { shares, claims } = this.levels[depth]!
      if (parent.takenBytes + bytes > limitBytes) limitBytes /= parent.takers + Number(account.takenBytes === 0)
      if (depth === 1 && parent.takers < ASSURED_ADDRESSES) limitBytes = Math.max(limitBytes, assuredBytes)
      limitBytes = Math.min(limitBytes, Math.max(shares * shareBytes, claims * bytes))
      parent = account
    }
    return parent.takenBytes + bytes <= limitBytes
  }

  /** Records new state, or with negative `bytes` state that is gone. Any of a client's state pays back what it took. */
  add(path: AccountPath, bytes: number): void {
    this.ownedBytes += bytes
    const takenBytes = Math.max(bytes, -path.at(-1)!.takenBytes)
    for (const [depth, account] of path.entries()) {
      const [parent, { accounts }] = [path[depth - 1] ?? this.root, this.levels[depth]!]
      parent.children += Math.sign(account.heldBytes + bytes) - Math.sign(account.heldBytes)
      parent.takers += Math.sign(account.takenBytes + takenBytes) - Math.sign(account.takenBytes)
      if ((account.heldBytes += bytes) > 0) accounts.set(account.key, account)
      else accounts.delete(account.key)
      account.takenBytes += takenBytes
    }
  }

  /** Gives every owner a new share, on top of what it holds now. */
  renew(): void {
    this.root.takers = 0
    for (const { accounts } of this.levels)
      for (const account of accounts.values()) account.takenBytes = account.takers = 0
  }

  /** Returns the activities in which a claim counts. Call it before `add`. */
  activities([, address, client]: AccountPath, owner: StateOwner, nowMs: number): Activity[] {
    const accounts = client!.key.endsWith('\n*') ? [address] : client!.heldBytes > 0 ? [client] : [address, client]
    return accounts.map((account) => (account!.activity ??= new Activity(owner, nowMs)))
  }

  /** Returns the clients that have recently claimed the most bytes, the heaviest first. */
  top(nowMs: number): StateCreator[] {
    const at = (depth: number): Activity[] =>
      [...this.levels[depth]!.accounts.values()].flatMap(({ activity }) => activity ?? [])
    return [...at(2), ...at(1).filter(({ claims }) => claims >= 50)]
      .toSorted((a, b) => b.bytes.at(nowMs) - a.bytes.at(nowMs))
      .slice(0, TOP_COUNT)
      .map((activity) => activity.describe(nowMs))
  }
}

function emptyAccount(key: string, above: AccountPath): Account {
  const account = { key, path: above, activity: null, heldBytes: 0, takenBytes: 0, children: 0, takers: 0 }
  account.path = above.concat(account)
  return account
}
