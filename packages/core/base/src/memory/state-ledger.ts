import type { StateKind } from './state-budgets.ts'
import {
  DecayingSum,
  HeavyHitters,
  MAX_NAME_LENGTH,
  MEMORY_MS,
  namePattern,
  RATE_MS,
  SeenNames,
  type StateCreator,
  StateCreators,
  type StateOwner,
} from './state-creators.ts'

/** The soft limit as a share of the budget. It is below a half, because a failover can double a broker's state. */
export const STATE_SOFT_SHARE = 0.4
/** An account of weight 1 may take this share of the free reserve, and at least this many claims. */
const ALLOWANCE_SHARE = 1 / 64
const ALLOWANCE_CLAIMS = 4
/** A single claim may take this share of the free reserve. */
const CLAIM_SHARE = 1 / 4

/** This share of the budget remains as a reserve on top of inherited state, and for the growth of existing items. */
const OVERDRAFT_SHARE = 1 / 4
/** Existing items may grow by this share of the budget beyond the limit for new ones, so that members can join. */
const GROWTH_SHARE = 1 / 16

/** A request for memory. */
export interface StateClaim {
  readonly owner: StateOwner
  /** The group ID, transactional ID, topic name or producer ID. A retry must have the same name. */
  readonly name: string
  readonly bytes: number
  /** Whether the claim adds to an existing item. It may exceed the budget, so that applications can restart. */
  readonly isGrowth?: boolean
  /** Whether the broker is repeating a claim that it has delayed. Another refusal is then not counted. */
  readonly isRetry?: boolean
  /** Whether the claim completes an admitted item. Its bytes are charged, but only a full budget refuses it. */
  readonly isPart?: boolean
}

/** A coordinator partition that is unavailable because its state does not fit into memory. */
export interface UnloadedPartition {
  readonly topic: string
  readonly partition: number
  /** An estimate, because loading stops early. */
  readonly neededBytes: number
}

/** The component that holds a kind of state. Its figures include loaded and replicated state, which has no owner. */
export interface StateHolder {
  /** This is called for each claim, so it must be cheap. */
  usedBytes(): number
  /** The part of `usedBytes` that counts for admission, if the holder bounds the rest by itself. */
  chargedBytes?(): number
  count(): number
  /** The part of the state that was loaded, at a start or a failover. */
  inheritedBytes?(): number
  unloadedPartitions?(): readonly UnloadedPartition[]
}

export interface StateLimits {
  budgetBytes(): number
  softLimitBytes(): number
  /** The memory that the other kinds of state leave at present. It is at least the budget. */
  capacityBytes(): number
}

/** The use of one budget on one broker. */
export interface StateReport {
  readonly kind: StateKind
  readonly budgetBytes: number
  /** Above this size, the heavy creators are refused. */
  readonly softLimitBytes: number
  readonly usedBytes: number
  readonly count: number
  /** The number of refused claims since the broker started. */
  readonly rejected: number
  /** When the budget would be full at the recent rate of growth, or null if the state is not growing. */
  readonly fullInMs: number | null
  readonly top: readonly StateCreator[]
  readonly unloadedPartitions: readonly UnloadedPartition[]
}

/** What a set of similar clients has taken from the reserve. */
class Account {
  readonly bytes = new DecayingSum(MEMORY_MS)
  readonly claims = new DecayingSum(MEMORY_MS)
  refusedNames: SeenNames | null = null
}

/**
 * Decides whether a client may create more state of one kind, and knows who creates the most. It evicts nothing.
 *
 * Below the soft limit, every claim is admitted. The rest of the budget is a reserve, of which each client may take a
 * small share of what is still free. So a flood stops soon after the soft limit, and a slow leak stops before it has
 * displaced anybody who needs less. The rule does not ask who owns the existing state, so it holds after a failover.
 */
export class StateLedger {
  private readonly kind: StateKind
  private readonly holder: StateHolder
  private readonly limits: StateLimits
  private readonly accounts = new HeavyHitters<Account>()
  private readonly creators = new StateCreators()
  private readonly admittedBytes = new DecayingSum(RATE_MS)
  private readonly netGrowthBytes = new DecayingSum(RATE_MS)
  private lastUsedBytes = 0
  private rejected = 0

  constructor(kind: StateKind, holder: StateHolder, limits: StateLimits) {
    this.kind = kind
    this.holder = holder
    this.limits = limits
  }

  /** Records a claim, and returns whether the state may be created. */
  admit(claim: StateClaim, nowMs: number): boolean {
    const { owner, name, bytes } = claim
    const heldBytes = this.measure(nowMs)
    const usedBytes = this.holder.chargedBytes?.() ?? heldBytes
    const isAdmitted =
      usedBytes + bytes <= this.limits.softLimitBytes() ||
      this.takeFromReserve(claim, this.freeBytes(claim, usedBytes), nowMs)
    if (isAdmitted) this.admittedBytes.add(bytes, nowMs)
    else if (claim.isRetry === true) return false
    else this.rejected++
    if (claim.isPart !== true) this.creators.record(owner, { name, bytes, isAdmitted }, nowMs)
    return isAdmitted
  }

  report(nowMs: number): StateReport {
    const usedBytes = this.measure(nowMs)
    const budgetBytes = this.limits.budgetBytes()
    // Neither figure suffices alone: loading grows the state without claims, and expiry can make up for the claims.
    const grownBytes = Math.min(this.admittedBytes.at(nowMs), this.netGrowthBytes.at(nowMs))
    return {
      kind: this.kind,
      budgetBytes,
      softLimitBytes: Math.floor(this.limits.softLimitBytes()),
      usedBytes,
      count: this.holder.count(),
      rejected: this.rejected,
      fullInMs: grownBytes < 1 ? null : Math.round((Math.max(0, budgetBytes - usedBytes) / grownBytes) * RATE_MS),
      top: this.creators.top(nowMs),
      unloadedPartitions: this.holder.unloadedPartitions?.() ?? [],
    }
  }

  /** Returns how much stored state may be loaded: all that can be admitted, and a margin for unclaimed growth. */
  loadableBytes(): number {
    const budgetBytes = this.limits.budgetBytes()
    return Math.max(this.limits.capacityBytes(), budgetBytes * (1 + OVERDRAFT_SHARE)) + 2 * GROWTH_SHARE * budgetBytes
  }

  private measure(nowMs: number): number {
    const usedBytes = this.holder.usedBytes()
    this.netGrowthBytes.add(usedBytes - this.lastUsedBytes, nowMs)
    this.lastUsedBytes = usedBytes
    return usedBytes
  }

  private freeBytes({ isGrowth = false }: StateClaim, usedBytes: number): number {
    const budgetBytes = this.limits.budgetBytes()
    const inheritedBytes = this.holder.inheritedBytes?.() ?? 0
    const baseBytes = isGrowth ? usedBytes : inheritedBytes
    const growthBytes = budgetBytes * GROWTH_SHARE
    const guaranteedBytes = budgetBytes * (1 + OVERDRAFT_SHARE)
    // Other kinds may take their memory back before the next start. Only state that already needs it may use more.
    const maxBytes = inheritedBytes > guaranteedBytes + growthBytes ? Infinity : guaranteedBytes
    const ceilingBytes = Math.min(this.limits.capacityBytes(), maxBytes) + (isGrowth ? growthBytes : 0)
    const overdraftEnd = Math.min(baseBytes + budgetBytes * OVERDRAFT_SHARE, ceilingBytes)
    return Math.max(budgetBytes, overdraftEnd) - usedBytes
  }

  private takeFromReserve(claim: StateClaim, freeBytes: number, nowMs: number): boolean {
    if (claim.bytes > freeBytes * CLAIM_SHARE) return false
    const keys = accountKeys(claim)
    for (const [key, weight] of claim.isPart === true ? [] : keys) {
      const account = this.accounts.get(key)
      if (account === undefined || account.claims.at(nowMs) < weight * ALLOWANCE_CLAIMS) continue
      if (account.bytes.at(nowMs) < weight * ALLOWANCE_SHARE * freeBytes) continue
      if (claim.isRetry === true) return false
      // A client that retries its names regains its allowance over time. One that keeps inventing names does not.
      account.refusedNames ??= new SeenNames()
      if (account.refusedNames.add(claim.name)) for (const sum of [account.bytes, account.claims]) sum.hold(nowMs)
      return false
    }
    for (const [key] of keys) {
      const account = this.accounts.get(key) ?? this.accounts.add(key, new Account(), nowMs)
      account.bytes.add(claim.bytes, nowMs)
      if (claim.isPart !== true) account.claims.add(1, nowMs)
    }
    return true
  }
}

/**
 * Returns the accounts that a claim is charged to. A wider account has a larger allowance, so a flood is stopped by the
 * narrowest one that covers it, and its neighbours with the same address or client ID are not affected.
 */
function accountKeys({ owner, name }: StateClaim): readonly (readonly [key: string, weight: number])[] {
  const { principal, address, clientId } = owner
  const host = `${principal}\na${address}`
  const clients = `\nc${namePattern(clientId)}`
  const names = `\nn${namePattern(name)}`
  return [
    [`${host}\ni${clientId.slice(0, MAX_NAME_LENGTH)}${names}`, 1],
    [host + clients + names, 2],
    [host + clients, 6],
    [host + names, 8],
    [host, 16],
    [principal + clients + names, 16],
  ]
}
