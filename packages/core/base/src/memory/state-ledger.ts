import { detachedText } from './detached.ts'
import type { StateKind } from './state-budgets.ts'
import { DecayingSum, RATE_MS, type StateCreator, type StateOwner } from './state-creators.ts'
import { type AccountPath, StateShares } from './state-shares.ts'

/** The soft limit as a share of the budget. It is below a half, because a failover can double a broker's state. */
export const STATE_SOFT_SHARE = 0.4
/**
 * How much a client may grow in each tier, as a share of the budget, and how much loaded state it may replace besides.
 * Both shrink because owners are not stored, so a flood gets them again after each restart.
 */
const TIERS = [
  { upTo: 0.6, share: 0.08, replaced: 1 },
  { upTo: 0.8, share: 0.02, replaced: 0.06 },
  { upTo: 1, share: 0.005, replaced: 0.075 },
  { upTo: 1.2, share: 0.002, replaced: 0.078 },
  { upTo: Infinity, share: 0.002, replaced: 0 },
] as const
/** Existing items may grow by this much more, so that a client that has used up its share keeps running. */
const GROWTH_SHARE = 0.02
/** An address may add this share of the budget even if its principal's limit is divided more finely. */
const ASSURED_SHARE = 0.0001
/** Loaded state and the growth of existing items may exceed the budget by this share. */
const EXCESS_SHARE = 5 / 16
/** This share of the budget separates what is admitted from what can be loaded again. */
const MARGIN_SHARE = 1 / 16
/** Admitted state may take this long to appear in its holder. */
const CREATION_MS = 10_000
/** Below the soft limit, further items get no owner. Above it, the reserve bounds their number. */
const MAX_ITEMS = 2 ** 18

/** A request for memory. */
export interface StateClaim {
  readonly owner: StateOwner
  /** The name by which the holder knows the item, such as a group ID. */
  readonly name: string
  readonly bytes: number
  /** Whether the claim adds to an existing item. It may exceed the budget, so that applications can restart. */
  readonly isGrowth?: boolean
  /** Whether the claim completes an admitted item. It has the share of growth, and is no creation of its own. */
  readonly isPart?: boolean
  /** Whether the claim only asks for room, and is not charged. */
  readonly isProbe?: boolean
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
  /** An upper bound of an item's size, or 0 if it is gone. Without this method, items stay with their owners. */
  heldBytes?(name: string): number
  /** The parts of `usedBytes` that set the size of a share and count toward the cap, if the holder bounds the rest. */
  countedBytes?(): { readonly share: number; readonly cap: number }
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

/** The part of an item that one client has added. */
interface Charge {
  readonly path: AccountPath
  readonly atMs: number
  bytes: number
}

/**
 * Decides whether a client may create more state of one kind, and records who has created it. It evicts nothing.
 * Below the soft limit, every claim is admitted. From there to the cap, each client may grow by its share.
 */
export class StateLedger {
  private readonly kind: StateKind
  private readonly holder: StateHolder
  private readonly limits: StateLimits
  private readonly shares = new StateShares()
  /** The charges of each item, newest first. */
  private readonly items = new Map<string, Charge[]>()
  private cursor = this.items.entries()
  private sweptMs = 0
  /** The index in `TIERS` at the last claim, or -1 below the soft limit. */
  private tier = -1
  /** The loaded state that had already gone when the shares were renewed. */
  private goneBeforeBytes = 0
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
    const usedBytes = this.measure(nowMs)
    const isReserve = usedBytes + bytes > this.limits.softLimitBytes()
    const counted = this.holder.countedBytes?.() ?? { share: usedBytes, cap: usedBytes }
    const tier = isReserve
      ? TIERS.findIndex(({ upTo }) => counted.share <= upTo * Math.max(1, this.limits.budgetBytes()))
      : -1
    // The smaller share applies only from here on. Otherwise a failover would put clients over it.
    if (tier > this.tier) this.shares.renew()
    this.sweep(nowMs)
    this.goneBeforeBytes = Math.min(tier > this.tier ? Infinity : this.goneBeforeBytes, this.goneBytes(usedBytes))
    this.tier = tier
    const path = this.shares.find(owner, isReserve)
    const isAdmitted = !isReserve || this.fitsReserve(claim, path, counted.cap)
    if (!isAdmitted) this.rejected++
    if (claim.isProbe === true) return isAdmitted
    for (const activity of claim.isPart === true ? [] : this.shares.activities(path, owner, nowMs))
      activity.record({ clientId: owner.clientId, name, bytes, isAdmitted }, nowMs)
    if (isAdmitted) this.charge(claim, path, nowMs)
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
      top: this.shares.top(nowMs),
      unloadedPartitions: this.holder.unloadedPartitions?.() ?? [],
    }
  }

  /** Returns how much stored state may be loaded: all that can be admitted, and a margin for unclaimed growth. */
  loadableBytes(): number {
    const budgetBytes = this.limits.budgetBytes()
    const marginBytes = MARGIN_SHARE * budgetBytes
    return Math.max(this.limits.capacityBytes() + marginBytes, (1 + EXCESS_SHARE) * budgetBytes) + marginBytes
  }

  private measure(nowMs: number): number {
    const usedBytes = this.holder.usedBytes()
    this.netGrowthBytes.add(usedBytes - this.lastUsedBytes, nowMs)
    this.lastUsedBytes = usedBytes
    return usedBytes
  }

  private fitsReserve(claim: StateClaim, path: AccountPath, usedBytes: number): boolean {
    const { bytes, isGrowth, isPart } = claim
    if (bytes > (this.capBytes(claim, usedBytes) - usedBytes) / 4) return false
    const { share, replaced } = TIERS[this.tier]!
    // The shares sink with the soft limit.
    const scaleBytes = this.limits.softLimitBytes() / STATE_SOFT_SHARE
    const creditBytes = Math.min(this.goneBytes(usedBytes) - this.goneBeforeBytes, replaced * scaleBytes)
    const shareBytes = (share + (isGrowth === true || isPart === true ? GROWTH_SHARE : 0)) * scaleBytes + creditBytes
    return this.shares.allows(path, bytes, shareBytes, ASSURED_SHARE * this.limits.budgetBytes())
  }

  /**
   * Returns how much loaded state has gone. It has no owner to credit, so each client may replace it in full. If the
   * room could be taken only once, a slow leak would take it from a steady application.
   */
  private goneBytes(usedBytes: number): number {
    return Math.max(0, (this.holder.inheritedBytes?.() ?? 0) - Math.max(0, usedBytes - this.shares.ownedBytes))
  }

  private capBytes({ isGrowth = false }: StateClaim, usedBytes: number): number {
    const budgetBytes = this.limits.budgetBytes()
    const excessBytes = EXCESS_SHARE * budgetBytes
    const capBytes = budgetBytes + Math.max(this.holder.inheritedBytes?.() ?? 0, isGrowth ? excessBytes : 0)
    // Other kinds may take their memory back before the next start. Only state that already needs it may use more.
    if (usedBytes <= budgetBytes + excessBytes) return Math.min(capBytes, budgetBytes + excessBytes)
    return Math.min(capBytes, this.limits.capacityBytes() + (isGrowth ? MARGIN_SHARE * budgetBytes : 0))
  }

  private charge({ name, bytes }: StateClaim, path: AccountPath, nowMs: number): void {
    this.admittedBytes.add(bytes, nowMs)
    if (bytes <= 0 || (this.tier < 0 && this.items.size >= MAX_ITEMS)) return
    // An earlier attempt may have created nothing, and its retry must not count twice.
    const charges = this.items.has(name) ? this.settle(name) : []
    const own = { path, atMs: nowMs, bytes: bytes + (charges.find((charge) => charge.path === path)?.bytes ?? 0) }
    this.items.set(detachedText(name), [own].concat(charges.filter((charge) => charge.path !== path)))
    this.shares.add(path, bytes)
  }

  /** Settles two items per claim and four per millisecond. */
  private sweep(nowMs: number): void {
    if (this.holder.heldBytes === undefined) return
    let visits = Math.min(256, this.items.size, 2 + 4 * (nowMs - this.sweptMs))
    for (this.sweptMs = nowMs; visits >= 1; visits--) {
      const [name, charges] = this.cursor.next().value ?? (this.cursor = this.items.entries()).next().value!
      if (nowMs - charges[0]!.atMs >= CREATION_MS && this.settle(name).length === 0) this.items.delete(name)
    }
  }

  /** Credits an item's owners with what the holder no longer has, oldest first, and returns the remaining charges. */
  private settle(name: string): readonly Charge[] {
    const charges = this.items.get(name)!
    let leftBytes = Math.ceil(this.holder.heldBytes?.(name) ?? Infinity)
    for (const charge of charges) {
      if (charge.bytes > leftBytes) this.shares.add(charge.path, leftBytes - charge.bytes)
      charge.bytes = Math.min(charge.bytes, leftBytes)
      leftBytes -= charge.bytes
    }
    while (charges.at(-1)?.bytes === 0) charges.pop()
    return charges
  }
}
