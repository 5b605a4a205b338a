-- Makes wrk request the paths in a file, in order.
--   FILE loop   starts again at the end
--   FILE once   exits after the last response; a third argument is a status to print and accept
--   PREFIX new  needs no file: every path is PREFIX and a new number
-- wrk asks for one request that it only checks, so the count starts at -1.
local paths, mode, prefix, sent, received = {}, nil, nil, -1, 0
local tolerated

local function count(status)
  received = received + 1
  if status == tolerated then
    print("tolerated")
  elseif status ~= 200 then
    io.stderr:write("status " .. status .. " in response " .. received)
    os.exit(1)
  end
  if received == #paths then
    os.exit(0)
  end
end

function init(args)
  prefix, mode, tolerated = args[1], args[2], tonumber(args[3])
  if mode ~= "new" then
    for path in io.lines(args[1]) do
      paths[#paths + 1] = wrk.format("GET", path)
    end
  end
  response = mode == "once" and count or nil
end

function request()
  sent = sent + 1
  return mode == "new" and wrk.format("GET", prefix .. sent) or paths[(sent - 1) % #paths + 1]
end

dofile(debug.getinfo(1, "S").source:match("^@(.*)/caching/") .. "/figures.lua")
