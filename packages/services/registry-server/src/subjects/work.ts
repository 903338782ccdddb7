/**
 * A potentially long computation, such as the comparison with many versions. It yields before each costly step, so that others run in between. Its results are
 * cached: when it runs again, it yields only for new work.
 */
export type Work<T> = Generator<void, T>
