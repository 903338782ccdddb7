import { partKeys, type PartKey, partSuffix } from './keys.ts'
import type { StepContext } from './step-context.ts'
import type { Store, StoreSpec } from './store.ts'
import { RefusedError } from './topic-limits.ts'

/** Refers to a node whose items span the times from `time` to `last`. */
interface Child<S> {
  readonly time: number
  readonly last: number
  readonly part: number
  /** The summary of these items. It is absent at the edges of the tree, and if it could not be computed or stored. */
  readonly summary?: S | undefined
}

export interface Branch<S = never> {
  readonly children: readonly Child<S>[]
  /** In a root, the number of the part that was created last. */
  readonly lastPart?: number
}

/** Describes the items of a tree, and the leaves in which they are stored. */
export interface TreeLayout<Item, Leaf extends object, S = never> {
  readonly itemsOf: (leaf: Leaf) => readonly Item[]
  readonly toLeaf: (items: readonly Item[]) => Leaf
  /** The time by which items are sorted. No two items of a key have the same. */
  readonly timeOf: (item: Item) => number
  /** The last time that an item covers. Default: `timeOf`. */
  readonly lastOf?: (item: Item) => number
  readonly summaries?: { readonly of: (item: Item) => S; readonly merge: (a: S, b: S) => S }
}

export interface TreeStores<Node> {
  readonly roots: Store<unknown, Node>
  readonly parts: Store<PartKey, Node>
  /** The highest `lastPart` of the trees that the task has changed. A new tree continues from there. */
  lastPart: number
  readonly warnOfLoss: () => void
}

/** Whether a node is the first or the last one of its level. */
interface Edges {
  readonly isFirst: boolean
  readonly isLast: boolean
}

const ROOT: Edges = { isFirst: true, isLast: true }
const MAX_WIDTH = 16

/** Adds to a store of roots the store of the other nodes, which the step must list too. */
export function withParts(roots: StoreSpec): StoreSpec & Required<Pick<StoreSpec, 'parts'>> {
  const { name, keys, value } = roots
  const store: StoreSpec = {
    name: partsName(name),
    keys: partKeys(keys.format),
    value,
    role: 'internal',
    isAdded: true,
    writeOrder: 'around',
  }
  const suffixesIn = (node: object): Uint8Array[] =>
    isBranch(node) ? node.children.map(({ time, part }) => partSuffix(time, part)) : []
  return { ...roots, parts: { store, suffixesIn } }
}

/** Opens the stores of a step's trees, and deletes in the background the parts that a crash has left without a root. */
export function treeStores<Node extends object>(context: StepContext, name: string): TreeStores<Node> {
  const [roots, parts] = [context.store<unknown, Node>(name), context.store<PartKey, Node>(partsName(name))]
  const isBelow = (node: Node | undefined, at: PartKey): boolean => {
    if (node === undefined || !isBranch(node)) return false
    // An encoded key has no fractions of a millisecond.
    const start = Math.floor(at.start)
    return node.children.some(({ time, last, part }) => {
      if (Math.floor(time) > start || last < start) return false
      return (Math.floor(time) === start && part === at.part) || isBelow(parts.get({ ...at, start: time, part }), at)
    })
  }
  context.inBackground(() =>
    context.scan<PartKey>(partsName(name)).each((at) => {
      if (!isBelow(roots.get(at.key), at)) parts.delete(at, parts.entry(at).timestamp)
    }),
  )
  const warning = `the changelog of ${partsName(name)} has lost state of a key, so the step continues without it`
  return { roots, parts, lastPart: 0, warnOfLoss: () => context.warn?.(warning) }
}

function partsName(roots: string): string {
  return `${roots}-parts`
}

export function isBranch<S = never>(node: object): node is Branch<S> {
  return 'children' in node
}

/** Returns the sorted items in the nodes of a tree. */
export function itemsIn<Item, Leaf extends object, S>(
  nodes: readonly unknown[],
  layout: TreeLayout<Item, Leaf, S>,
): Item[] {
  const { itemsOf, timeOf } = layout
  const all = (nodes as readonly Leaf[]).flatMap((node) => (isBranch(node) ? [] : itemsOf(node)))
  return all.sort((a, b) => timeOf(a) - timeOf(b))
}

/**
 * The items of one key, sorted by time in a B-tree, so that a change or a summary of a range takes logarithmic time. A
 * key with few items has only a root, which is a leaf. Releases before 0.5 stored such a leaf of any size. An instance
 * serves one record or timer.
 *
 * A committed part is never changed, but replaced by one with a new number. Without transactions, new parts are written
 * before the root and old ones are deleted after it, so a crash cannot leave a root with an incomplete tree. A part is
 * missing only if the user has accepted a changelog that lost records, or after a stale write without transactions. The
 * tree then continues without that part.
 */
export class TimeTree<Item, Leaf extends object, S = never> {
  /** The fields that a step keeps in the root beside the items. A root without items and fields is deleted. */
  fields: object | null = null
  /** The timestamp with which changes are stored. */
  timestamp: number
  private readonly stores: TreeStores<Leaf | Branch<S>>
  private readonly layout: TreeLayout<Item, Leaf, S>
  private readonly key: unknown
  private node: Leaf | Branch<S>
  private lastPart: number

  constructor(stores: TreeStores<Leaf | Branch<S>>, layout: TreeLayout<Item, Leaf, S>, key: unknown) {
    const { value = layout.toLeaf([]), timestamp } = stores.roots.entry(key)
    this.stores = stores
    this.layout = layout
    this.key = key
    this.node = value
    this.lastPart = isBranch(value) ? (value.lastPart ?? 0) : stores.lastPart
    this.timestamp = timestamp
  }

  get root(): object {
    return this.node
  }

  /** The time of the first item, or Infinity. */
  get firstTime(): number {
    return this.timeOf(this.node)
  }

  /** Returns the first `limit` items that cover any time from `from` to `to`, both inclusive. */
  items(from: number, to: number, limit = Infinity): Item[] {
    const { itemsOf, timeOf, lastOf = timeOf } = this.layout
    const found: Item[] = []
    const lost: number[] = []
    const visit = (node: Leaf | Branch<S>, time: number): void => {
      if (isBranch<S>(node)) {
        for (const child of node.children)
          if (child.time <= to && child.last >= from && found.length < limit) visit(this.read(child), child.time)
      } else if (node !== this.node && itemsOf(node).length === 0) lost.push(time)
      else
        for (const item of itemsOf(node))
          if (timeOf(item) <= to && lastOf(item) >= from && found.length < limit) found.push(item)
    }
    visit(this.node, from)
    // Remove the references to lost parts, or their summaries would keep announcing items that never come.
    for (const time of lost) this.edit(time, (items) => items)
    return found
  }

  /** Returns the last item that begins at or before a time. */
  floor(time: number): Item | undefined {
    const { itemsOf, timeOf } = this.layout
    let { node } = this
    while (isBranch<S>(node)) node = this.read(node.children[childAt(node, time)] as Child<S>)
    return itemsOf(node).findLast((item) => timeOf(item) <= time)
  }

  /** Merges the summaries of the items that `items` would return. Returns undefined if there are none. */
  summary(from: number, to: number, node: Leaf | Branch<S> = this.node): S | undefined {
    const { itemsOf, timeOf, lastOf = timeOf, summaries } = this.layout
    if (summaries === undefined) return undefined
    let merged: S | undefined
    if (isBranch<S>(node))
      for (const child of node.children) {
        if (child.time > to || child.last < from) continue
        const whole = child.time >= from && child.last <= to ? child.summary : undefined
        const own = whole ?? this.summary(from, to, this.read(child))
        if (own !== undefined) merged = merged === undefined ? own : summaries.merge(merged, own)
      }
    else
      for (const item of itemsOf(node))
        if (timeOf(item) <= to && lastOf(item) >= from)
          merged = merged === undefined ? summaries.of(item) : summaries.merge(merged, summaries.of(item))
    return merged
  }

  /** Stores the item of a time, which `create` computes from the present one. Nothing changes if that throws. */
  put(time: number, create: (present: Item | undefined) => Item): void {
    const { timeOf } = this.layout
    this.timestamp = Math.max(this.timestamp, time)
    this.edit(time, (items) => {
      const at = items.findLastIndex((item) => timeOf(item) <= time)
      const present = items[at]
      if (present !== undefined && timeOf(present) === time) return items.with(at, create(present))
      return items.toSpliced(at + 1, 0, create(undefined))
    })
  }

  delete(time: number): void {
    this.edit(time, (items) => items.filter((item) => this.layout.timeOf(item) !== time))
  }

  /** Deletes the items that begin before a time. */
  deleteBefore(time: number): void {
    while (this.firstTime < time)
      this.edit(-Infinity, (items) => items.filter((item) => this.layout.timeOf(item) >= time))
  }

  /** Stores the root, whose `fields` have changed. */
  save(): void {
    this.setRoot(this.node)
  }

  /** Changes the items of the leaf to which a time belongs. */
  private edit(time: number, change: (items: readonly Item[]) => readonly Item[]): void {
    const { itemsOf, toLeaf } = this.layout
    const edited = (node: Leaf | Branch<S>, { isFirst, isLast }: Edges): Leaf | Branch<S> => {
      if (!isBranch<S>(node)) return toLeaf(change(itemsOf(node)))
      const at = childAt(node, time)
      const child = node.children[at] as Child<S>
      const edges = { isFirst: isFirst && at === 0, isLast: isLast && at === node.children.length - 1 }
      return {
        children: node.children.toSpliced(at, 1, ...this.replace(child, edited(this.read(child), edges), edges)),
      }
    }
    const root = edited(this.node, ROOT)
    this.setRoot(this.widthOf(root) === 0 ? toLeaf([]) : root)
  }

  private setRoot(node: Leaf | Branch<S>): void {
    const { key, fields, lastPart, timestamp } = this
    const { roots } = this.stores
    const width = this.widthOf(node)
    if (width === 0 && fields === null) roots.delete(key, timestamp)
    else
      storeNode(node, (own) => {
        const root = isBranch<S>(own) ? { children: own.children, lastPart } : own
        roots.set(key, fields === null ? root : { ...root, ...fields }, timestamp)
      })
    this.node = node
    this.stores.lastPart = Math.max(this.stores.lastPart, lastPart)
    try {
      if (width > MAX_WIDTH) this.setRoot({ children: this.split(node, ROOT) })
      else if (width === 1 && isBranch<S>(node)) this.promote(node.children[0] as Child<S>)
    } catch (error) {
      // The change is already stored, and the tree is also valid with its present height.
      if (!(error instanceof RefusedError)) throw error
    }
  }

  /** Makes the root's only child the root. */
  private promote(child: Child<S>): void {
    this.setRoot(this.read(child))
    this.stores.parts.delete(this.keyOf(child), this.timestamp)
  }

  /** Stores a changed child, and returns the children that take its place. */
  private replace(old: Child<S>, node: Leaf | Branch<S>, edges: Edges): Child<S>[] {
    const { parts } = this.stores
    const [at, width] = [this.keyOf(old), this.widthOf(node)]
    const isReused = parts.entry(at).isDirty === true && this.timeOf(node) === old.time
    // The node is stored before it is split, so that an item which the store refuses changes nothing.
    const child = width === 0 ? undefined : this.write(node, edges, isReused ? old.part : undefined)
    if (!isReused) parts.delete(at, this.timestamp)
    if (child === undefined || width <= MAX_WIDTH) return child === undefined ? [] : [child]
    parts.delete(this.keyOf(child), this.timestamp)
    return this.split(node, edges)
  }

  /** Divides a node evenly into new parts. */
  private split(node: Leaf | Branch<S>, { isFirst, isLast }: Edges): Child<S>[] {
    const { itemsOf, toLeaf } = this.layout
    const width = this.widthOf(node)
    const count = Math.ceil(width / MAX_WIDTH)
    return Array.from({ length: count }, (_, at) => {
      const [from, to] = [Math.floor((at * width) / count), Math.floor(((at + 1) * width) / count)]
      const piece = isBranch<S>(node)
        ? { children: node.children.slice(from, to) }
        : toLeaf(itemsOf(node).slice(from, to))
      return this.write(piece, { isFirst: isFirst && from === 0, isLast: isLast && to === width })
    })
  }

  private write(node: Leaf | Branch<S>, edges: Edges, part = ++this.lastPart | 0): Child<S> {
    const { itemsOf, timeOf, lastOf = timeOf } = this.layout
    const time = this.timeOf(node)
    let last = time
    if (isBranch<S>(node)) for (const child of node.children) last = Math.max(last, child.last)
    else for (const item of itemsOf(node)) last = Math.max(last, lastOf(item))
    storeNode(node, (own) => this.stores.parts.set({ key: this.key, start: time, part }, own, this.timestamp))
    try {
      // The edges change so often that their summaries would not pay.
      return { time, last, part, summary: edges.isFirst || edges.isLast ? undefined : this.summary(time, last, node) }
    } catch {
      // Whoever needs this summary repeats the merge, and gets its error.
      return { time, last, part, summary: undefined }
    }
  }

  /** Returns an empty leaf for a part that is lost. No stored part is empty. */
  private read(child: Child<S>): Leaf | Branch<S> {
    const node = this.stores.parts.get(this.keyOf(child))
    if (node === undefined) this.stores.warnOfLoss()
    return node ?? this.layout.toLeaf([])
  }

  private keyOf({ time, part }: Child<S>): PartKey {
    return { key: this.key, start: time, part }
  }

  private widthOf(node: Leaf | Branch<S>): number {
    return (isBranch<S>(node) ? node.children : this.layout.itemsOf(node)).length
  }

  private timeOf(node: Leaf | Branch<S>): number {
    if (isBranch<S>(node)) return node.children[0]?.time ?? Infinity
    const [first] = this.layout.itemsOf(node)
    return first === undefined ? Infinity : this.layout.timeOf(first)
  }
}

/** Returns the index of the child to which a time belongs. */
function childAt<S>({ children }: Branch<S>, time: number): number {
  return Math.max(
    0,
    children.findLastIndex((child) => child.time <= time),
  )
}

/** Summaries can be too large for a store. They only save time, so they are then left out. */
function storeNode<Leaf extends object, S>(node: Leaf | Branch<S>, store: (node: Leaf | Branch<S>) => void): void {
  try {
    store(node)
  } catch (error) {
    if (!isBranch<S>(node)) throw error
    store({ children: node.children.map(({ time, last, part }) => ({ time, last, part })) })
  }
}
