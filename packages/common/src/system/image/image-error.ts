import { errorMessage } from "../../error-message.ts";
import { NoRoomError } from "../fs/disk-space.ts";

/** Why work on an image failed. The message completes "Cannot pull image nginx: ". */
export class ImageError extends Error {
  override readonly name = "ImageError";
  /** The HTTP status for the client. */
  readonly status: number;
  /** The code of the API error, if it is more specific than `image-error`. */
  readonly code: string | undefined;

  constructor(status: number, message: string, code?: string) {
    super(message);
    this.code = code;
    this.status = status;
  }

  /** Errors of streams and disks become a 500, and a refusal of the disk policy a 507. */
  static from(error: unknown): ImageError {
    if (error instanceof ImageError) return error;
    return new ImageError(error instanceof NoRoomError ? 507 : 500, errorMessage(error));
  }
}
