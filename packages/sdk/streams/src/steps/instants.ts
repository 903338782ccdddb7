import type { CombinedAggregate, States } from '../api/aggregates.ts'
import type { PartKey } from '../task/keys.ts'
import type { Store } from '../task/store.ts'

/** The records of a key with the same timestamp. */
export interface Instant {
  readonly time: number
  readonly states: States
}

/** Refers to a node that holds the instants from `time` to `last`. */
interface Child {
  readonly time: number
  readonly last: number
  readonly part: number
  /** The merged states of these instants. They are absent if they could not be merged or stored, or still grow. */
  readonly states?: States | undefined
}

/** A node of a key's tree. Its items are sorted by time. */
export type InstantNode = { readonly instants: readonly Instant[] } | { readonly children: readonly Child[] }

/** The root of a key's tree. Releases before 0.5 stored the same form, with all instants in the root. */
export type Slide = InstantNode & {
  /**
   * The end time of the key's last closed window. It is stored to prevent duplicate final results: a window can have
   * two timers, and records can still arrive after idle inputs have caused a window to close.
   */
  readonly closed: number | null
  /** The number of the part that was created last. */
  readonly lastPart?: number
}

export interface InstantsDeps {
  readonly roots: Store<unknown, Slide>
  /** The nodes below the roots. */
  readonly parts: Store<PartKey, InstantNode>
  readonly combined: CombinedAggregate<unknown>
}

const MAX_ITEMS = 16
const EMPTY: Slide = { instants: [], closed: null }

/**
 * The instants of one key in a sliding window, as a B-tree. Each child carries the aggregate of its subtree, so adding
 * a record and aggregating a window both take logarithmic time. A key with few instants has only a root.
 *
 * A committed part is never changed, but replaced by one with a new number. Without transactions, new parts are written
 * before the root and old ones are deleted after it, so a crash cannot leave a root with an incomplete tree.
 */
export class Instants {
  private readonly deps: InstantsDeps
  private readonly key: unknown
  private root: Slide
  private lastPart: number
  private timestamp: number

  constructor(deps: InstantsDeps, key: unknown) {
    const { value = EMPTY, timestamp } = deps.roots.entry(key)
    this.deps = deps
    this.key = key
    this.root = value
    this.lastPart = value.lastPart ?? 0
    this.timestamp = timestamp
  }

  /** See `Slide.closed`. It is -Infinity if no window has closed. */
  get closed(): number {
    return this.root.closed ?? -Infinity
  }

  get isEmpty(): boolean {
    return itemsOf(this.root).length === 0
  }

  /** Returns the first `limit` times from `from` to `to`, both inclusive. */
  times(from: number, to: number, limit = Infinity): number[] {
    const found: number[] = []
    const visit = (node: InstantNode): void => {
      for (const item of itemsOf(node)) {
        if (item.time > to || found.length >= limit) return
        if (lastOf(item) < from) continue
        if ('part' in item) visit(this.read(item))
        else found.push(item.time)
      }
    }
    visit(this.root)
    return found
  }

  /** Merges the states from `from` to `to`, both inclusive. Returns undefined if there are none. */
  merge(from: number, to: number, node: InstantNode = this.root): States | undefined {
    let merged: States | undefined
    for (const item of itemsOf(node)) {
      const last = lastOf(item)
      if (item.time > to) break
      if (last < from) continue
      const whole = item.time >= from && last <= to ? item.states : undefined
      const states = whole ?? this.merge(from, to, this.read(item as Child))
      if (states !== undefined) merged = merged === undefined ? states : this.deps.combined.merge(merged, states)
    }
    return merged
  }

  /** Adds a record's value, and returns whether it is the first with its time. */
  add(time: number, value: unknown): boolean {
    let isNew = false
    const addTo = (node: InstantNode, isLast: boolean): InstantNode => {
      const at = itemsOf(node).findLastIndex((item) => item.time <= time)
      if ('instants' in node) {
        const same = node.instants[at]?.time === time ? node.instants[at] : undefined
        const instant = { time, states: this.deps.combined.add(same?.states, value) }
        isNew = same === undefined
        return { instants: isNew ? node.instants.toSpliced(at + 1, 0, instant) : node.instants.with(at, instant) }
      }
      const index = Math.max(at, 0)
      const [child, isLastChild] = [node.children[index] as Child, isLast && index === node.children.length - 1]
      const children = this.replace(child, addTo(this.read(child), isLastChild), isLastChild)
      return { children: node.children.toSpliced(index, 1, ...children) }
    }
    this.timestamp = Math.max(this.timestamp, time)
    this.setRoot(addTo(this.root, true), this.root.closed)
    return isNew
  }

  /**
   * Records that the windows up to `end` are closed, and drops the instants before `start`. A part keeps such instants
   * until it can be deleted whole.
   */
  close(start: number, end: number): void {
    this.timestamp = end
    let node = this.without(this.root, start)
    while ('children' in node && node.children.length <= 1) {
      const [only] = node.children
      node = only === undefined ? EMPTY : this.read(only)
      if (only !== undefined) this.deps.parts.delete(this.keyOf(only), end)
    }
    if ('instants' in node) node = { instants: node.instants.filter(({ time }) => time >= start) }
    this.setRoot(node, end)
  }

  /** Deletes the parts that end before `start`. Returns the same node if there are none. */
  private without(node: InstantNode, start: number): InstantNode {
    if ('instants' in node) return node
    let gone = 0
    for (const child of node.children) {
      if (child.last >= start) break
      this.without(this.read(child), start)
      this.deps.parts.delete(this.keyOf(child), this.timestamp)
      gone++
    }
    const first = node.children[gone]
    if (first !== undefined && first.time < start) {
      const before = this.read(first)
      const after = this.without(before, start)
      if (after !== before)
        return { children: node.children.toSpliced(0, gone + 1, ...this.replace(first, after, true)) }
    }
    return gone === 0 ? node : { children: node.children.slice(gone) }
  }

  private setRoot(node: InstantNode, closed: number | null): void {
    const store = (own: InstantNode): void => {
      this.root =
        'instants' in own
          ? { instants: own.instants, closed }
          : { children: own.children, closed, lastPart: this.lastPart }
      this.deps.roots.set(this.key, this.root, this.timestamp)
    }
    storeNode(node, store)
    if (itemsOf(node).length > MAX_ITEMS) this.setRoot({ children: this.split(node, true) }, closed)
  }

  /**
   * Stores a changed child, and returns the children that take its place. `isEdge` means that it is at an end of the
   * tree, where it changes so often that merging its states would not pay.
   */
  private replace(old: Child, node: InstantNode, isEdge: boolean): Child[] {
    const { parts } = this.deps
    const at = this.keyOf(old)
    const isReused = parts.entry(at).isDirty === true && itemsOf(node)[0]?.time === old.time
    // The node is stored before it is split, so that a value which the store refuses changes nothing.
    const child = this.write(node, isEdge, isReused ? old.part : undefined)
    if (!isReused) parts.delete(at, this.timestamp)
    if (itemsOf(node).length <= MAX_ITEMS) return [child]
    parts.delete(this.keyOf(child), this.timestamp)
    return this.split(node, isEdge)
  }

  /** Divides a node evenly into new parts. */
  private split(node: InstantNode, isEdge: boolean): Child[] {
    const { length } = itemsOf(node)
    const count = Math.ceil(length / MAX_ITEMS)
    return Array.from({ length: count }, (_, at) => {
      const [from, to] = [Math.floor((at * length) / count), Math.floor(((at + 1) * length) / count)]
      const piece =
        'instants' in node ? { instants: node.instants.slice(from, to) } : { children: node.children.slice(from, to) }
      return this.write(piece, isEdge && to === length)
    })
  }

  private write(node: InstantNode, isEdge: boolean, part = (this.lastPart = (this.lastPart + 1) | 0)): Child {
    const items = itemsOf(node)
    const [time, last] = [(items[0] as Child | Instant).time, lastOf(items.at(-1) as Child | Instant)]
    storeNode(node, (own) => this.deps.parts.set({ key: this.key, start: time, part }, own, this.timestamp))
    try {
      return { time, last, part, states: isEdge ? undefined : this.merge(time, last, node) }
    } catch {
      // The windows that need this merge repeat it, and report the error.
      return { time, last, part, states: undefined }
    }
  }

  private read(child: Child): InstantNode {
    const node = this.deps.parts.get(this.keyOf(child))
    if (node === undefined)
      throw new Error(`the state of a sliding window lacks its records from the time ${child.time}`)
    return node
  }

  private keyOf({ time, part }: Child): PartKey {
    return { key: this.key, start: time, part }
  }
}

/** Merged states can be too large for a store. They only save time, so they are then left out. */
function storeNode(node: InstantNode, store: (node: InstantNode) => void): void {
  try {
    store(node)
  } catch (error) {
    if ('instants' in node) throw error
    store({ children: node.children.map((child) => ({ ...child, states: undefined })) })
  }
}

function itemsOf(node: InstantNode): readonly (Instant | Child)[] {
  return 'instants' in node ? node.instants : node.children
}

function lastOf(item: Instant | Child): number {
  return 'last' in item ? item.last : item.time
}

/** All states that a node holds. */
export function statesIn(node: InstantNode): States[] {
  return itemsOf(node).flatMap(({ states }) => (states === undefined ? [] : [states]))
}

/** The instants from `start` on in some nodes of a key. Nodes from different commits may overlap. */
export function instantsIn(nodes: readonly InstantNode[], start: number): Instant[] {
  const all = nodes.flatMap((node) => ('instants' in node ? node.instants : [])).filter(({ time }) => time >= start)
  return [...new Map(all.map((instant) => [instant.time, instant])).values()].sort((a, b) => a.time - b.time)
}
