/**
 * Serializes the tasks for each partition directory name. A recreated topic reuses its directory names, so creating,
 * moving and replacing these directories must not overlap.
 */
export class DirectoryQueues {
  private readonly waiting = new Map<string, (() => void)[]>()

  /**
   * Runs `task` after all earlier tasks for the same partition directory have finished. The task must call `ended` to
   * let the next task start.
   */
  run(name: string, task: (ended: () => void) => void): void {
    const start = (): void => task(() => this.next(name))
    const queue = this.waiting.get(name)
    if (queue !== undefined) return void queue.push(start)
    this.waiting.set(name, [])
    start()
  }

  private next(name: string): void {
    const start = this.waiting.get(name)?.shift()
    if (start === undefined) this.waiting.delete(name)
    else start()
  }
}
