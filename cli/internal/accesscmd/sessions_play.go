package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/access/execsession"
	"github.com/kuberelay/kuberelay/internal/recording/playback"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const recordingHelp = `

ID can be a prefix of the session's ID. For a running session, you get what has
been recorded so far. An argument that contains a dot or slash is read as a
FILE, without an audit event. This command decrypts encrypted recordings itself,
so the daemon never sees the key.

When you pass an ID, the recording is verified against its hash in the index. If
it was modified, an error follows the output and the exit code is 1.`

// castReader finds and decrypts the recording that an argument names.
type castReader struct {
	archive
	identityFiles []string
}

func (r *castReader) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringArrayVarP(&r.identityFiles, "identity", "i", nil,
		"Path to an age identity file (from age-keygen) for decrypting recordings. Can be repeated.")
	r.archive.addFlags(cmd)
	if cmd.Args == nil {
		cmd.Args = command.Exactly("ID or FILE")
		cmd.ValidArgsFunction = r.suggestRecordings
	}
}

// source returns a source with the keys that --identity names.
func (r *castReader) source(name string) (playback.Source, error) {
	identities, err := playback.ReadIdentities(r.identityFiles)
	if err != nil {
		err = fmt.Errorf("--identity: %w", err)
	}
	return playback.Source{Name: name, Identities: identities}, err
}

// read passes a recording to use, and then prints the notes about it. They go to standard error
// because a recording can imitate any text of the output.
func (r *castReader) read(ctx context.Context, cmd *cobra.Command, argument string, use func(*playback.Cast) error) error {
	if argument == "" {
		return command.NewUsageError(cmd, errors.New("ID or FILE is empty"))
	}
	source, err := r.source(argument)
	if err != nil {
		return err
	}
	read := func(content io.Reader) error {
		notes, err := source.Use(content, use)
		for _, note := range notes {
			fmt.Fprintln(cmd.ErrOrStderr(), "note:", message.OneLine(note))
		}
		return err
	}
	if !isFile(argument) {
		// Fetch the index entry first. Otherwise the session could end in between, and the content
		// would not match the entry's hash.
		var list execsession.List
		listErr := r.fetch(ctx, cmd, admin.SessionRequest{Action: "list", ID: argument, Limit: 1}, &list)
		return r.ask(ctx, cmd, admin.SessionRequest{Action: cmd.Name(), ID: argument}, func(content io.Reader) error {
			if len(list.Sessions) == 0 || list.More {
				return cmp.Or(listErr, errors.New("the index has just changed: try again"))
			}
			source.Entry = &list.Sessions[0]
			return read(content)
		})
	}
	file, err := os.Open(argument)
	if err != nil {
		return asText(err)
	}
	defer file.Close()
	return asText(read(file))
}

var playSignalGuard = guard.At("play signal")

func newSessionsPlay(s command.Streams) *cobra.Command {
	var r castReader
	var player playback.Player
	cmd := &cobra.Command{
		Use:   "play ID|FILE [--from=OFFSET] [--speed=FACTOR]",
		Short: "Play a recording in this terminal",
		Long: `Replay a recorded exec session. Press Ctrl-C to stop.

Only output that draws on the screen reaches your terminal. A recording cannot
set the clipboard or title, query the terminal, or change keyboard and mouse
modes.` + recordingHelp,
		Example: `# Play at four times the speed
COMMAND 3fa9c1d2 --speed=4

# Play an encrypted recording without shortening pauses
COMMAND 3fa9c1d2 --identity=auditor.key --idle-limit=0`,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if valid := player.Speed > 0 && player.IdleLimit >= 0 && player.From >= 0; !valid { // this form also rejects NaN
				return command.NewUsageError(cmd, errors.New("--speed must be more than zero, and --idle-limit and --from at least zero"))
			}
			if screen := command.TerminalScreen(s.Out); screen != nil {
				player.Width, player.Height = screen.Size()
				player.Early = s.Err
			}
			ctx, cancel := context.WithCancel(cmd.Context())
			defer cancel()
			return r.read(ctx, cmd, args[0], func(cast *playback.Cast) error {
				playing, stop := command.UntilSignal(ctx)
				defer stop()
				// A second signal ends the process, also while it waits for a pipe.
				playSignalGuard.OnDone(playing, func() { cancel(); stop() })
				return player.Play(playing, s.Out, cast)
			})
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().DurationVar(&player.From, "from", 0,
		`Start at this offset, as printed by "kuberelay sessions search". Earlier output appears immediately.`)
	command.Complete(cmd, "from")
	cmd.Flags().Float64Var(&player.Speed, "speed", 1, "Playback speed multiplier.")
	cmd.Flags().DurationVar(&player.IdleLimit, "idle-limit", 2*time.Second,
		"Maximum length of a pause during playback. 0 means no limit.")
	command.Complete(cmd, "speed")
	command.Complete(cmd, "idle-limit")
	r.addFlags(cmd)
	return cmd
}

func newSessionsExport(s command.Streams) *cobra.Command {
	var r castReader
	var format, stream string
	var timestamps bool
	streamNames := []string{"stdin", "stdout", "stderr"}
	formats := map[string]func(io.Writer, *playback.Cast) error{
		"asciicast": playback.ExportAsciicast,
		"text":      playback.ExportText,
		"binary":    func(out io.Writer, c *playback.Cast) error { return playback.ExportBinary(out, c, stream) },
	}
	cmd := &cobra.Command{
		Use:   "export ID|FILE [--format=asciicast|text|binary]",
		Short: "Export a recording as asciicast or plain text",
		Long: `Write a recording to standard output in one of these formats:

  asciicast  The full recording, as asciicast v2. The file is safe to print, but
             other players pass all its escape sequences to your terminal.
  text       The lines on the screen, without control characters. Wrapped lines
             are joined, and edited commands appear as they were run. Input is
             marked [input].
  binary     The first 64 KiB of a binary stream, such as from kubectl cp. This
             format cannot be written to a terminal.` + recordingHelp,
		Example: `# Export for asciinema
COMMAND 3fa9c1d2 > shell.cast

# Print a transcript with timestamps
COMMAND 3fa9c1d2 --format=text --timestamps

# List the first files that kubectl cp copied. Only 64 KiB are recorded,
# so tar reports an error for a larger archive
COMMAND 3fa9c1d2 --format=binary | tar -t`,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case formats[format] == nil:
				return command.NewUsageError(cmd, fmt.Errorf("--format %q: want asciicast, text or binary", format))
			case stream != "" && format != "binary":
				return command.NewUsageError(cmd, errors.New("--stream works only with --format=binary"))
			case timestamps && format != "text":
				return command.NewUsageError(cmd, errors.New("--timestamps works only with --format=text"))
			case timestamps:
				formats[format] = playback.ExportTimedText
			case stream != "" && !slices.Contains(streamNames, stream):
				return command.NewUsageError(cmd, fmt.Errorf("--stream %q: want stdin, stdout or stderr", stream))
			case format == "binary" && command.TerminalScreen(s.Out) != nil:
				return errors.New("binary data is not written to a terminal: redirect the output to a file or a program")
			}
			return r.read(cmd.Context(), cmd, args[0], func(cast *playback.Cast) error { return formats[format](s.Out, cast) })
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&format, "format", "asciicast", "Output format. One of (asciicast|text|binary).")
	cmd.Flags().BoolVar(&timestamps, "timestamps", false, "If true, with --format=text, begin each line with its time.")
	cmd.Flags().StringVar(&stream, "stream", "",
		"Stream to export with --format=binary. One of (stdin|stdout|stderr). Default: the first binary stream.")
	command.Complete(cmd, "format", command.Keys(formats)...)
	command.Complete(cmd, "stream", streamNames...)
	r.addFlags(cmd)
	return cmd
}
